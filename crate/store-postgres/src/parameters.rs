//! Reads a connection URL and the environment as libpq does.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;

/// The parameters whose default is an environment variable. `tls` has those of TLS.
const VARIABLES: [(&str, &str); 10] = [
    ("host", "PGHOST"),
    ("hostaddr", "PGHOSTADDR"),
    ("port", "PGPORT"),
    ("dbname", "PGDATABASE"),
    ("user", "PGUSER"),
    ("passfile", "PGPASSFILE"),
    ("options", "PGOPTIONS"),
    ("application_name", "PGAPPNAME"),
    ("connect_timeout", "PGCONNECT_TIMEOUT"),
    ("channel_binding", "PGCHANNELBINDING"),
];

/// The value of each parameter. The query wins over the rest of the URL, and that over the environment.
pub(crate) fn parse(url: &str, variable: impl Fn(&str) -> Option<String>) -> Result<BTreeMap<String, String>, String> {
    let rest = url.strip_prefix("postgres://").or_else(|| url.strip_prefix("postgresql://"));
    let rest = rest.ok_or("expected postgres://USER@HOST/DATABASE")?;
    let (credentials, rest) = rest.split_once('@').filter(|(before, _)| !before.contains('/')).unwrap_or(("", rest));
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (endpoints, database) = rest.split_once('/').unwrap_or((rest, ""));
    let (hosts, ports): (Vec<_>, Vec<_>) = endpoints.split(',').map(split_port).unzip();
    let (hosts, ports) = (hosts.join(","), ports.join(","));
    let given = [
        ("user", user),
        ("password", password),
        ("host", hosts.as_str()),
        ("port", ports.as_str()),
        ("dbname", database),
    ];

    let mut values: BTreeMap<_, _> =
        VARIABLES.into_iter().filter_map(|(name, from)| Some((name.to_owned(), variable(from)?))).collect();
    let query = query.split('&').map(|parameter| parameter.split_once('=').unwrap_or((parameter, "")));
    for (name, value) in given.into_iter().chain(query).filter(|(_, value)| !value.trim_matches(',').is_empty()) {
        values.insert(name.to_owned(), percent_decode_str(value).decode_utf8_lossy().into_owned());
    }
    values.retain(|_, value| !value.is_empty());
    Ok(values)
}

fn split_port(endpoint: &str) -> (&str, &str) {
    match endpoint.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, rest)) => (address, rest.trim_start_matches(':')),
        None => endpoint.split_once(':').unwrap_or((endpoint, "")),
    }
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn the_query_wins_over_the_url_and_that_over_the_environment() {
        let variable = |name: &str| ["PGHOST", "PGPORT", "PGUSER"].contains(&name).then(|| name.to_owned());
        for (url, expected) in [
            ("postgres://", "host=PGHOST port=PGPORT user=PGUSER"),
            ("postgres://a:p%40w@[::1]:1,b/d", "dbname=d host=::1,b password=p@w port=1, user=a"),
            ("postgresql://a@b:1/d?host=/run&port=2", "dbname=d host=/run port=2 user=a"),
            ("postgres:///d?user=a@b", "dbname=d host=PGHOST port=PGPORT user=a@b"),
        ] {
            let values = parse(url, variable).unwrap();
            let pairs: Vec<_> = values.iter().map(|(name, value)| format!("{name}={value}")).collect();
            assert_eq!(pairs.join(" "), expected, "{url}");
        }
    }
}
