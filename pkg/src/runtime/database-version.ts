// Written by `cargo xtask codegen` from crate/web/src/database/schema.rs. Do not edit.

export const DATABASE_VERSION: number = 5;
