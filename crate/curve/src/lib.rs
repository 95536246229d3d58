//! Computes `S B - k A` for many Ed25519 signatures under one key `A`.
//!
//! Each result costs 64 to 128 additions from two tables, and all results share one inversion. `curve25519-dalek` exposes
//! neither affine points nor its field, so the field comes from `fiat-crypto`. This is a crate of its own so that it is
//! optimised for speed in modules that are otherwise optimised for size.
//!
//! The code runs in variable time. Pass it public values only.
#![no_std]
extern crate alloc;

use alloc::vec::Vec;

use self::limbs::{fiat, small, Loose, Tight, D, SQRT_MINUS_ONE};

mod limbs;

/// A compressed point, or a little-endian scalar.
pub type Encoded = [u8; 32];

const ZERO: Tight = small(0);
const ONE: Tight = small(1);

/// The size of a [`Table`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableSize {
    /// 60 KiB, and 64 additions for each scalar. It takes about as long to compute as 4 ordinary verifications.
    Small,
    /// 480 KiB, and 32 additions for each scalar. It takes about as long as 30.
    Large,
}

/// The multiples `j 2^(bits i) P` of one point. Row `i` has those that one signed digit needs.
pub struct Table {
    /// The bits in one digit of a scalar.
    bits: usize,
    addends: Vec<Addend>,
}

impl Table {
    /// Returns `None` if the bytes are not a point.
    pub fn new(point: &Encoded, size: TableSize) -> Option<Self> {
        let bits = if size == TableSize::Small { 4 } else { 8 };
        let (rows, multiples) = (256 / bits, 1 << (bits - 1));
        let double = |point: &Point| Some((0..bits).fold(*point, |point, _| point.double()));
        let steps: Vec<_> = core::iter::successors(Point::decompress(point), double).take(rows).collect();
        let mut points = Vec::with_capacity(rows * multiples);
        for (step, addend) in steps.iter().zip(Addend::of(&steps)) {
            points.push(*step);
            for _ in 1..multiples {
                points.push(points.last()?.add(&addend, false));
            }
        }
        (!points.is_empty()).then(|| Self { bits, addends: Addend::of(&points) })
    }

    fn accumulate(&self, mut sum: Point, scalar: &Encoded, subtracts: bool) -> Point {
        let radix = 1 << self.bits;
        let mut is_negative = false;
        for (row, at) in self.addends.chunks_exact(radix / 2).zip((0..256).step_by(self.bits)) {
            // A negative digit borrows one from the next. The last byte of a reduced scalar is at most 16.
            let digit = (usize::from(scalar[at / 8]) >> (at % 8) & (radix - 1)) + usize::from(is_negative);
            is_negative = digit > radix / 2;
            let magnitude = if is_negative { radix - digit } else { digit };
            if let Some(addend) = row.get(magnitude.wrapping_sub(1)) {
                sum = sum.add(addend, is_negative != subtracts);
            }
        }
        sum
    }
}

/// The compressed `S B - k A` for each `[S, k]`, from the tables of `B` and `A`. Both scalars must be reduced.
pub fn differences(base: &Table, key: &Table, scalars: &[[Encoded; 2]]) -> Vec<Encoded> {
    let difference = |[s, k]: &[Encoded; 2]| key.accumulate(base.accumulate(Point::IDENTITY, s, false), k, true);
    let points: Vec<_> = scalars.iter().map(difference).collect();
    let compress = |(point, inverse): (&Point, Tight)| {
        let mut bytes = encode(&product(&point.y, &inverse));
        bytes[31] |= encode(&product(&point.x, &inverse))[0] << 7;
        bytes
    };
    points.iter().zip(inverses(&points, ONE)).map(compress).collect()
}

/// Extended coordinates (RFC 8032 §5.1.4).
#[derive(Clone, Copy)]
struct Point {
    x: Tight,
    y: Tight,
    z: Tight,
    t: Tight,
}

/// An affine point as `(y + x) / 2`, `(y - x) / 2` and `d x y`. The halves save doubling `Z` in each addition.
struct Addend([Loose; 3]);

impl Addend {
    fn of(points: &[Point]) -> Vec<Self> {
        let four_d = product(&D, &small(4));
        let addend = |(point, half_inverse): (&Point, Tight)| {
            let (x, y) = (product(&point.x, &half_inverse), product(&point.y, &half_inverse));
            Self([add(&y, &x), sub(&y, &x), relax(&product(&product(&x, &y), &four_d))])
        };
        points.iter().zip(inverses(points, small(2))).map(addend).collect()
    }
}

impl Point {
    const IDENTITY: Self = Self { x: ZERO, y: ONE, z: ONE, t: ZERO };

    /// RFC 8032 §5.1.3, without its checks for a canonical encoding.
    fn decompress(bytes: &Encoded) -> Option<Self> {
        let (mut y, mut unsigned) = (ZERO, *bytes);
        unsigned[31] &= 0x7f;
        fiat::fiat_25519_from_bytes(&mut y, &unsigned);
        let y_squared = product(&y, &y);
        let x_squared = mul(&sub(&y_squared, &ONE), &relax(&invert(&carry(&add(&product(&y_squared, &D), &ONE)))));
        // The exponent is (p + 3) / 8 = 2^252 - 2.
        let root = extend_power(&x_squared, &[true, false]);
        let roots = [root, product(&root, &SQRT_MINUS_ONE)];
        let x = roots.into_iter().find(|x| encode(&product(x, x)) == encode(&x_squared))?;
        let x = if encode(&x)[0] & 1 == bytes[31] >> 7 { x } else { carry(&sub(&ZERO, &x)) };
        Some(Self { x, y, z: ONE, t: product(&x, &y) })
    }

    /// RFC 8032 §5.1.4.
    #[inline(never)]
    fn double(&self) -> Self {
        let (a, b, z_squared) = (square(self.x, 1), square(self.y, 1), square(self.z, 1));
        let (h, g) = (carry(&add(&a, &b)), carry(&sub(&a, &b)));
        let e = sub(&h, &square(carry(&add(&self.x, &self.y)), 1));
        let f = add(&carry(&add(&z_squared, &z_squared)), &g);
        Self { x: mul(&e, &f), y: product(&g, &h), z: mul(&f, &relax(&g)), t: mul(&e, &relax(&h)) }
    }

    /// The formula is complete: it holds for all points, so `z` is never zero.
    #[inline(never)]
    fn add(&self, Addend([plus, minus, dxy]): &Addend, subtracts: bool) -> Self {
        let (plus, minus) = if subtracts { (minus, plus) } else { (plus, minus) };
        let (a, b) = (mul(&sub(&self.y, &self.x), minus), mul(&add(&self.y, &self.x), plus));
        let c = mul(&relax(&self.t), dxy);
        let (e, f, g, h) = (sub(&b, &a), sub(&self.z, &c), add(&self.z, &c), add(&b, &a));
        let (f, g) = if subtracts { (&g, &f) } else { (&f, &g) };
        Self { x: mul(&e, f), y: mul(g, &h), z: mul(f, g), t: mul(&e, &h) }
    }
}

/// `1 / (factor z)` of each point, with one inversion.
fn inverses(points: &[Point], factor: Tight) -> Vec<Tight> {
    let (mut results, mut all) = (Vec::with_capacity(points.len()), ONE);
    for point in points {
        results.push(all);
        all = product(&all, &point.z);
    }
    let mut inverse = invert(&product(&all, &factor));
    for (result, point) in results.iter_mut().zip(points).rev() {
        *result = product(result, &inverse);
        inverse = product(&inverse, &point.z);
    }
    results
}

/// The exponent is p - 2 = 2^255 - 21.
fn invert(value: &Tight) -> Tight {
    extend_power(value, &[false, true, false, true, true])
}

/// Raises `value` to the exponent whose bits are 250 ones and then `low_bits`.
#[inline(never)]
fn extend_power(value: &Tight, low_bits: &[bool]) -> Tight {
    let append = |power: Tight, bit: &bool| if *bit { product(&square(power, 1), value) } else { square(power, 1) };
    let ten_ones = [true; 9].iter().fold(*value, append);
    low_bits.iter().fold((1..25).fold(ten_ones, |power, _| product(&square(power, 10), &ten_ones)), append)
}

#[inline(never)]
fn square(value: Tight, times: usize) -> Tight {
    (0..times).fold(value, |value, _| output(ZERO, |out| fiat::fiat_25519_carry_square(out, &relax(&value))))
}

#[inline(never)]
fn mul(a: &Loose, b: &Loose) -> Tight {
    output(ZERO, |out| fiat::fiat_25519_carry_mul(out, a, b))
}

#[inline(never)]
fn product(a: &Tight, b: &Tight) -> Tight {
    mul(&relax(a), &relax(b))
}

fn add(a: &Tight, b: &Tight) -> Loose {
    output(relax(&ZERO), |out| fiat::fiat_25519_add(out, a, b))
}

fn sub(a: &Tight, b: &Tight) -> Loose {
    output(relax(&ZERO), |out| fiat::fiat_25519_sub(out, a, b))
}

const fn relax(value: &Tight) -> Loose {
    Loose(value.0)
}

fn carry(value: &Loose) -> Tight {
    output(ZERO, |out| fiat::fiat_25519_carry(out, value))
}

#[inline(never)]
fn encode(value: &Tight) -> Encoded {
    output([0; 32], |out| fiat::fiat_25519_to_bytes(out, value))
}

fn output<T>(mut out: T, write: impl FnOnce(&mut T)) -> T {
    write(&mut out);
    out
}

#[cfg(test)]
mod tests {
    use curve25519_dalek::constants::{ED25519_BASEPOINT_COMPRESSED, EIGHT_TORSION};
    use curve25519_dalek::edwards::CompressedEdwardsY;
    use curve25519_dalek::{EdwardsPoint, Scalar};
    use proptest::prelude::*;

    use super::*;

    fn compare(key: Encoded, seeds: &[Encoded]) {
        let scalars: Vec<_> =
            seeds.iter().map(|it| Scalar::from_bytes_mod_order(*it)).flat_map(|it| [it, -it]).collect();
        let pairs = || scalars.iter().flat_map(|s| scalars.iter().map(move |k| [s, k]));
        let expected = CompressedEdwardsY(key)
            .decompress()
            .map(|key| pairs().map(|[s, k]| (EdwardsPoint::mul_base(s) - key * k).compress().0).collect::<Vec<_>>());
        let encoded: Vec<_> = pairs().map(|pair| pair.map(Scalar::to_bytes)).collect();
        for sizes in [[TableSize::Small, TableSize::Large], [TableSize::Large, TableSize::Small]] {
            let base = Table::new(ED25519_BASEPOINT_COMPRESSED.as_bytes(), sizes[0]).unwrap();
            assert_eq!(Table::new(&key, sizes[1]).map(|key| differences(&base, &key, &encoded)), expected);
        }
    }

    #[test]
    fn extreme_digits_and_points_of_small_or_mixed_order_match_the_library() {
        let seeds = [0, 1, 0x77, 0x7f, 0x80, 0x81, 0x88, 0x99, 0xff]
            .map(|byte| core::array::from_fn(|at| if at < 31 { byte } else { 0 }));
        for torsion in EIGHT_TORSION {
            compare(torsion.compress().0, &seeds);
            compare((torsion + EdwardsPoint::mul_base(&Scalar::from(39u8))).compress().0, &seeds);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn random_inputs_match_the_library(key: Encoded, seeds in prop::collection::vec(any::<Encoded>(), 0..3)) {
            compare(key, &seeds);
        }
    }
}
