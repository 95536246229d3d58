//! Converts wire values to and from JavaScript. Ids and keys are hexadecimal, and integers above 32 bits are `bigint`s.

use js_sys::{Array, BigInt, Number};
use remuda_wasm_js::options::{address, digest};
use remuda_wasm_js::thrown::bad_argument;
use remuda_wire::key::{HpkePublicKey, SigningPublicKey};
use remuda_wire::{Address, Bytes32, List, Text};
use wasm_bindgen::{JsCast, JsValue};

pub type Thrown<T> = Result<T, JsValue>;

pub trait Convert: Sized {
    fn to_js(&self) -> JsValue;
    /// `name` is the argument or field, for error messages.
    fn from_js(value: &JsValue, name: &str) -> Thrown<Self>;
}

pub fn expected(name: &str, what: &str) -> JsValue {
    bad_argument(&format!("`{name}` must be {what}"))
}

pub fn string(value: &JsValue, name: &str) -> Thrown<String> {
    value.as_string().ok_or_else(|| expected(name, "a string"))
}

/// Reads the field whose Rust name is `name`.
pub fn field<T: Convert>(object: &JsValue, name: &str) -> Thrown<T> {
    let name = camel_case(name);
    T::from_js(&remuda_wasm_js::options::member(object, &name), &name)
}

pub fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |name, word| name + &word[..1].to_ascii_uppercase() + &word[1..])
}

/// Implements [`Convert`] from two expressions.
macro_rules! convert {
    ($($ty:ty),+: |$it:ident| $to:expr, |$value:ident, $name:ident| $from:expr) => {$(
        impl Convert for $ty {
            fn to_js(&self) -> JsValue {
                let $it = self;
                JsValue::from($to)
            }

            fn from_js($value: &JsValue, $name: &str) -> Thrown<Self> {
                $from
            }
        }
    )+};
}
pub(crate) use convert;

convert!(u16, u32, u64, u128: |it| *it, |value, name| {
    let big = if Number::is_safe_integer(value) { BigInt::new(value)?.into() } else { value.clone() };
    let whole = big.is_bigint().then(|| u128::try_from(big).ok()).flatten();
    whole.and_then(narrow).ok_or_else(|| expected(name, &format!("a whole number from 0 to {}", Self::MAX)))
});
convert!(bool: |it| *it, |value, name| value.as_bool().ok_or_else(|| expected(name, "true or false")));
convert!(Bytes32: |it| it.to_string(), |value, name| digest(&string(value, name)?, name));
convert!(Address: |it| hex::encode(it.0), |value, name| address(&string(value, name)?, name));
convert!(SigningPublicKey, HpkePublicKey: |it| it.0.to_string(), |value, name| Bytes32::from_js(value, name).map(Self));

fn narrow<T: TryFrom<u128>>(whole: u128) -> Option<T> {
    whole.try_into().ok()
}

impl<T: Convert> Convert for Option<T> {
    fn to_js(&self) -> JsValue {
        self.as_ref().map_or(JsValue::NULL, T::to_js)
    }

    fn from_js(value: &JsValue, name: &str) -> Thrown<Self> {
        (!value.is_null() && !value.is_undefined()).then(|| T::from_js(value, name)).transpose()
    }
}

impl<T: Convert, const MAX: usize> Convert for List<T, MAX> {
    fn to_js(&self) -> JsValue {
        self.iter().map(T::to_js).collect::<Array>().into()
    }

    fn from_js(value: &JsValue, name: &str) -> Thrown<Self> {
        let wrong = || expected(name, &format!("a list of at most {MAX} entries"));
        let mut list = Self::EMPTY;
        for entry in value.dyn_ref::<Array>().ok_or_else(wrong)?.iter() {
            list.push(T::from_js(&entry, name)?).map_err(|_| wrong())?;
        }
        Ok(list)
    }
}

impl<const MAX: usize> Convert for Text<MAX> {
    fn to_js(&self) -> JsValue {
        JsValue::from_str(self)
    }

    fn from_js(value: &JsValue, name: &str) -> Thrown<Self> {
        Self::new(string(value, name)?).map_err(|_| expected(name, &format!("at most {MAX} bytes long")))
    }
}
