//! Adds `useKernels` to the module that links this crate. `pkg/src/common/simd.ts` is the other side.
#![no_std]
extern crate alloc;

use alloc::boxed::Box;

use remuda_wire::accelerator;
use wasm_bindgen::prelude::wasm_bindgen;

#[wasm_bindgen]
extern "C" {
    /// An instance of `remuda-wasm-simd`.
    pub type Kernels;

    #[wasm_bindgen(method)]
    fn run(this: &Kernels, kernel: usize, parameters: &[u8], data: &mut [u8]);
}

/// Sends bulk hashing and decryption to `kernels` from now on.
#[wasm_bindgen(js_name = useKernels)]
pub fn use_kernels(kernels: Kernels) {
    accelerator::install(Box::new(move |kernel, parameters, data| kernels.run(kernel.index(), parameters, data)));
}
