//! The SIMD kernels. [`remuda_wire::accelerator`] defines their inputs and outputs.
//!
//! An engine without SIMD refuses a whole module that has one SIMD instruction, so no other module may link this code.
#![cfg(target_arch = "wasm32")]
#![cfg_attr(not(debug_assertions), no_std)]
extern crate alloc;

mod aead;
mod keccak;
mod poly1305;

use alloc::vec::Vec;

use remuda_wire::accelerator::Kernel;
use wasm_bindgen::prelude::wasm_bindgen;

#[cfg(not(debug_assertions))]
#[global_allocator]
static ALLOCATOR: rlsf::SmallGlobalTlsf = rlsf::SmallGlobalTlsf::new();

#[cfg(not(debug_assertions))]
#[panic_handler]
fn trap(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}

/// The memory that a caller fills with a kernel's parameters and then its data.
#[wasm_bindgen]
pub struct Scratch(Vec<u8>);

#[wasm_bindgen]
impl Scratch {
    /// Allocates `length` bytes.
    #[wasm_bindgen(constructor)]
    pub fn new(length: usize) -> Self {
        Self(alloc::vec![0; length])
    }

    /// The address of the bytes in this module's memory.
    pub fn address(&mut self) -> *mut u8 {
        self.0.as_mut_ptr()
    }

    /// Runs a kernel and returns the length of its result, which replaces the start of the data. Traps on malformed input.
    pub fn run(&mut self, kernel: usize, parameter_bytes: usize, data_bytes: usize) -> usize {
        let (parameters, data) = self.0[..parameter_bytes + data_bytes].split_at_mut(parameter_bytes);
        match Kernel::ALL[kernel] {
            Kernel::Messages => keccak::messages(data),
            Kernel::Level => keccak::level(parameters, data),
            Kernel::Paths => keccak::paths(parameters, data),
            Kernel::Open => aead::open(parameters, data),
        }
    }
}
