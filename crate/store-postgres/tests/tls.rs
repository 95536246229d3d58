use std::net::TcpListener;

use remuda_store_postgres::Database;

use crate::server::{settings, Server};

/// The recipes of PostgreSQL's manual, and a certificate that an ordinary one has issued.
const CERTIFICATES: &str = r#"
    new="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    own() { openssl req -x509 $new -keyout $1.key -out $1.crt -subj /CN=$2; }
    issue() {
        openssl req -new $new -keyout $1.key -out $1.csr -subj /CN=$2
        echo "$4" > $1.ext
        openssl x509 -req -in $1.csr -CA $3.crt -CAkey $3.key -CAcreateserial -out $1.crt ${4:+-extfile $1.ext} $5
        [ $3 = root ] || cat $3.crt >> $1.crt
    }
    own root authority; own impostor authority; own self localhost
    issue plain localhost root; issue client test root; issue expired localhost root "" "-days -1"
    issue middle middle root basicConstraints=CA:true; issue chained localhost middle
    issue named localhost root subjectAltName=DNS:db.example; issue forged localhost named
    chmod 600 *.key
    printf 'local all all trust\nhostssl all test all cert\nhostssl all all all trust\n' > data/pg_hba.conf
    printf '[ca]\ndefault_ca=ca\ndatabase=index\ndefault_md=sha256\ncrlnumber=number\n' > ca.cnf
    touch index; echo 01 > number
    ca="openssl ca -config ca.cnf -cert root.crt -keyfile root.key"
    $ca -revoke named.crt; $ca -gencrl -crldays 1 -out root.crl
"#;

#[test]
fn certificates_and_modes_mean_what_they_mean_to_libpq() {
    let server = Server::start();
    server.shell(CERTIFICATES);
    server.sql("CREATE ROLE app LOGIN SUPERUSER");
    server.stop();
    let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let cases: [(&str, &[(&str, &str)]); 6] = [
        (
            "self",
            &[
                ("", ""),
                ("sslmode=prefer", ""),
                ("sslmode=require&sslsni=0&sslcompression=0&gssencmode=disable", ""),
                ("sslmode=verify-full&sslrootcert=@self.crt", ""),
                ("sslmode=require&sslrootcert=@root.crt", "UnknownIssuer"),
                ("sslmode=disable", "no encryption"),
            ],
        ),
        (
            "plain",
            &[
                ("sslmode=verify-full&sslrootcert=@root.crt", ""),
                ("sslmode=verify-ca&sslrootcert=@root.crt&ssl_max_protocol_version=TLSv1.2", ""),
                ("sslmode=verify-ca&sslrootcert=@impostor.crt", "UnknownIssuer"),
                ("sslmode=require&user=test&sslcert=@client.crt&sslkey=@client.key", ""),
                ("sslmode=require&user=test", "client certificate"),
            ],
        ),
        ("chained", &[("sslmode=verify-full&sslrootcert=@root.crt", "")]),
        (
            "named",
            &[
                ("sslmode=verify-ca&sslrootcert=@root.crt", ""),
                ("sslmode=verify-full&sslrootcert=@root.crt", "not valid for name"),
                ("sslmode=verify-ca&sslrootcert=@root.crt&sslcrl=@root.crl", "Revoked"),
            ],
        ),
        ("forged", &[("sslmode=verify-ca&sslrootcert=@root.crt", "UnknownIssuer")]),
        ("expired", &[("sslmode=verify-ca&sslrootcert=@root.crt", "Expired")]),
    ];
    for (index, (name, urls)) in cases.into_iter().enumerate() {
        if index > 0 {
            server.stop();
        }
        let files = format!("-c ssl_cert_file=../{name}.crt -c ssl_key_file=../{name}.key -c ssl_ca_file=../root.crt");
        server.resume(&format!("-h 127.0.0.1 -p {port} -c ssl=on {files}"));
        for (parameters, cause) in urls {
            let parameters = parameters.replace('@', &server.path(""));
            let url =
                format!("postgres://app@localhost:{port}/postgres?hostaddr=127.0.0.1&connect_timeout=30&{parameters}");
            match Database::connect(&settings(&url, "node")) {
                Ok(_) => assert_eq!(*cause, "", "{name}, {parameters}: it connects"),
                Err(error) => {
                    assert!(!cause.is_empty() && error.to_string().contains(cause), "{name}, {parameters}: {error}")
                }
            }
        }
    }
}
