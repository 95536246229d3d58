//! libpq's password file. Each line is `host:port:database:user:password`, and `*` matches any value.

use std::path::Path;

/// The password of the first line that matches. The file is read for each connection, so a new password needs no restart.
pub(crate) fn look_up(file: &Path, wanted: [&str; 4]) -> Option<String> {
    #[cfg(unix)]
    if std::os::unix::fs::MetadataExt::mode(&file.metadata().ok()?) & 0o077 != 0 {
        tracing::warn!("the password file {} is ignored, because others can read it. Run chmod 600.", file.display());
        return None;
    }
    let unreadable =
        |error: &std::io::Error| tracing::warn!("cannot read the password file {}: {error}", file.display());
    find(&std::fs::read_to_string(file).inspect_err(unreadable).ok()?, wanted)
}

fn find(text: &str, wanted: [&str; 4]) -> Option<String> {
    let matches = |fields: &Vec<String>| fields.iter().zip(wanted).all(|(field, value)| field == "*" || field == value);
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines.map(split).filter(matches).find_map(|fields| fields.into_iter().nth(wanted.len()))
}

/// A backslash escapes the next character.
fn split(line: &str) -> Vec<String> {
    let (mut fields, mut field, mut characters) = (Vec::new(), String::new(), line.chars());
    while let Some(character) = characters.next() {
        match character {
            ':' => fields.push(std::mem::take(&mut field)),
            '\\' => field.push(characters.next().unwrap_or(character)),
            _ => field.push(character),
        }
    }
    fields.push(field);
    fields
}

#[cfg(test)]
mod tests {
    use super::find;

    #[test]
    fn the_first_matching_line_gives_the_password() {
        let text = "# *:*:*:*:comment\ndb:5432\ndb:5432:app:other:no\n*:5432:*:app:a\\:b\\\\\r\n*:*:*:app:later\n";
        assert_eq!(find(text, ["db", "5432", "app", "app"]).as_deref(), Some("a:b\\"));
        assert_eq!(find(text, ["db", "5433", "app", "nobody"]), None);
    }
}
