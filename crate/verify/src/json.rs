//! A JSON writer for reports. The shipped verifier has no formatting machinery.

use alloc::string::String;

use remuda_wire::verdict::Refusal;

/// A JSON text under construction.
#[derive(Debug, Default)]
pub struct Json(String);

impl Json {
    /// Writes JSON syntax unchanged.
    #[inline(never)]
    pub fn raw(&mut self, text: &str) {
        self.0.push_str(text);
    }

    fn digit(&mut self, digit: u8, radix: u32) {
        self.0.push(char::from_digit(u32::from(digit), radix).unwrap_or('0'));
    }

    fn decimal(&mut self, number: u64) {
        if number >= 10 {
            self.decimal(number / 10);
        }
        let [digit, ..] = (number % 10).to_le_bytes();
        self.digit(digit, 10);
    }

    /// Writes a count.
    pub fn number(&mut self, number: usize) {
        self.decimal(u64::try_from(number).unwrap_or(u64::MAX));
    }

    /// Writes a field whose value is a decimal string, because JavaScript numbers lose precision.
    pub fn u64_field(&mut self, name: &str, number: u64) {
        self.next(name);
        self.raw("\"");
        self.decimal(number);
        self.raw("\"");
    }

    /// Writes a field whose value is a hexadecimal string.
    pub fn hex_field(&mut self, name: &str, bytes: &[u8]) {
        self.next(name);
        self.hexadecimal(bytes);
    }

    /// Writes a boolean field.
    pub fn flag(&mut self, name: &str, value: bool) {
        self.next(name);
        self.raw(if value { "true" } else { "false" });
    }

    /// Writes the fields `code`, `rule` and `detail`.
    pub fn refusal(&mut self, refusal: Refusal) {
        self.next("code");
        self.text(refusal.code());
        self.next("rule");
        self.raw("\"CIP-39 §");
        self.raw(refusal.section());
        self.raw("\"");
        self.next("detail");
        self.text(refusal.meaning());
    }

    /// Returns the text.
    pub fn finish(self) -> String {
        self.0
    }

    /// Writes a hexadecimal string.
    pub fn hexadecimal(&mut self, bytes: &[u8]) {
        self.raw("\"");
        for byte in bytes {
            self.digit(byte >> 4, 16);
            self.digit(byte & 0xf, 16);
        }
        self.raw("\"");
    }

    /// Writes a string.
    pub fn text(&mut self, text: &str) {
        self.raw("\"");
        for character in text.chars() {
            match character {
                '"' | '\\' => self.0.extend(['\\', character]),
                control if control.is_control() => self.raw(" "),
                other => self.0.push(other),
            }
        }
        self.raw("\"");
    }

    /// Writes the name of a field. The caller writes its value.
    pub fn next(&mut self, name: &str) {
        self.raw(if self.0.ends_with('{') { "\"" } else { ",\"" });
        self.raw(name);
        self.raw("\":");
    }

    /// Writes an array.
    pub fn list<T>(&mut self, elements: impl IntoIterator<Item = T>, mut each: impl FnMut(&mut Self, T)) {
        self.raw("[");
        for (at, element) in elements.into_iter().enumerate() {
            if at > 0 {
                self.raw(",");
            }
            each(self, element);
        }
        self.raw("]");
    }
}
