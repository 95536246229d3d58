/** The package's version. `cargo xtask codegen` copies it from `package.json`. */
export const VERSION: string = "0.9.0";
