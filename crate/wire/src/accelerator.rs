//! Optional SIMD kernels, which a host installs once. Every caller computes the same result without them.

use alloc::boxed::Box;

use once_cell::race::OnceBox;

/// The length of the domain separator of a Merkle node.
pub const NODE_DOMAIN_BYTES: usize = 19;
/// The length of one input of [`Kernel::Paths`].
pub const PATH_BYTES: usize = 66;
/// The length of the associated data of [`Kernel::Open`]: a record header without its nonce.
pub const ASSOCIATED_BYTES: usize = 130;

/// A bulk operation. Its result replaces the start of its data. Integers are big-endian.
#[derive(Clone, Copy, Debug)]
pub enum Kernel {
    /// Keccak-256 of each message. A message follows 32 bytes that start with its `u32` length.
    Messages,
    /// The Merkle node of each pair of digests. The parameter is the domain.
    Level,
    /// For each key, leaf and `u16` depth, the root at that depth of a subtree with only this leaf.
    /// The parameters are the domain and the 257 empty subtrees.
    Paths,
    /// Decrypts XChaCha20-Poly1305 records in place. The parameter is their key.
    /// A record is its ciphertext's `u32` length, associated data, nonce, ciphertext and 16 spare bytes.
    /// The spare bytes receive the computed tag, which the caller must compare.
    Open,
}

impl Kernel {
    /// The kernels by [`Self::index`].
    pub const ALL: [Self; 4] = [Self::Messages, Self::Level, Self::Paths, Self::Open];

    /// The number that names the kernel between modules.
    #[expect(clippy::as_conversions, reason = "the discriminant")]
    pub const fn index(self) -> usize {
        self as usize
    }
}

/// Runs a kernel on parameters and data.
pub type Accelerator = Box<dyn Fn(Kernel, &[u8], &mut [u8]) + Send + Sync>;

static INSTALLED: OnceBox<Accelerator> = OnceBox::new();

/// Installs the kernels, unless some are installed already.
pub fn install(accelerator: Accelerator) {
    INSTALLED.get_or_init(|| Box::new(accelerator));
}

/// The kernels, if the host has any.
pub fn installed() -> Option<&'static Accelerator> {
    INSTALLED.get()
}
