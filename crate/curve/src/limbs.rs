//! The field's representation. A wide product is one instruction on a 64-bit processor, and a call in WebAssembly.
//!
//! This crate's own tests use the 32-bit form, which ships to browsers. The tests of other crates use the 64-bit form.

pub use self::native::{fiat, small, D, SQRT_MINUS_ONE};
pub use fiat::{fiat_25519_loose_field_element as Loose, fiat_25519_tight_field_element as Tight};

#[cfg(any(test, not(target_pointer_width = "64")))]
mod native {
    pub use fiat_crypto::curve25519_32 as fiat;

    use super::Tight;

    /// The curve constant -121665/121666.
    pub const D: Tight =
        Tight([56195235, 13857412, 51736253, 6949390, 114729, 24766616, 60832955, 30306712, 48412415, 21499315]);
    pub const SQRT_MINUS_ONE: Tight =
        Tight([34513072, 25610706, 9377949, 3500415, 12389472, 33281959, 41962654, 31548777, 326685, 11406482]);

    pub const fn small(value: u32) -> Tight {
        Tight([value, 0, 0, 0, 0, 0, 0, 0, 0, 0])
    }
}

#[cfg(all(not(test), target_pointer_width = "64"))]
mod native {
    pub use fiat_crypto::curve25519_64 as fiat;

    use super::Tight;

    /// The curve constant -121665/121666.
    pub const D: Tight =
        Tight([929955233495203, 466365720129213, 1662059464998953, 2033849074728123, 1442794654840575]);
    pub const SQRT_MINUS_ONE: Tight =
        Tight([1718705420411056, 234908883556509, 2233514472574048, 2117202627021982, 765476049583133]);

    pub const fn small(value: u64) -> Tight {
        Tight([value, 0, 0, 0, 0])
    }
}
