//! Why something cannot be fetched from a server, and what helps.

/// Why an image or a file cannot be fetched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The server does not answer.
    NoAnswer,
    /// Its certificate is not signed by a known authority.
    UnknownAuthority,
    /// The certificate has expired or is not valid yet.
    CertificateDate,
    /// The certificate is for another name.
    CertificateName,
    /// The proxy does not answer, or refuses.
    Proxy,
    /// It speaks plain HTTP.
    NoTls,
    /// It wants a login, or refuses the one that it got.
    Login,
    /// It does not have this name or tag.
    NoSuchImage,
    /// The image is not made for the node.
    OtherPlatform,
    /// It has had too many requests.
    RateLimit,
    /// It, or its server for tokens, has an error of its own.
    ServerFault,
    /// The disk is too full for the download.
    DiskFull,
    /// The engine cannot unpack a layer.
    Compression,
    /// Only this computer could have the image, and it does not.
    NotHere,
    /// skep does not know, so it gives no advice.
    Unknown,
}

/// Who has asked the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asker {
    /// skep itself.
    ThisComputer,
    /// The engine of a node.
    Engine,
}

/// A request of this computer that has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{facts}")]
pub struct FetchError {
    /// What kind of failure it is.
    pub cause: Cause,
    /// What was seen, for people.
    pub facts: String,
}

impl Cause {
    /// An error with this cause.
    pub fn because(self, facts: impl ToString) -> FetchError {
        FetchError { cause: self, facts: facts.to_string() }
    }

    /// The cause of an answer with this status.
    pub fn of_status(status: u16) -> Self {
        match status {
            401 | 403 => Self::Login,
            404 => Self::NoSuchImage,
            429 => Self::RateLimit,
            500.. => Self::ServerFault,
            _ => Self::Unknown,
        }
    }

    /// Engines report their causes only as text. A text may fit several lines, so the most exact ones come first.
    pub fn of_engine(message: &str) -> Self {
        const SIGNS: &[(Cause, &[&str])] = &[
            (Cause::DiskFull, &["no space left on device"]),
            (Cause::Compression, &["invalid tar header"]),
            (Cause::UnknownAuthority, &["signed by unknown authority"]),
            (Cause::CertificateDate, &["has expired or is not yet valid"]),
            (
                Cause::CertificateName,
                &["certificate is valid for", "any ip sans", "legacy common name", "not valid for any names"],
            ),
            (Cause::Proxy, &["proxyconnect"]),
            (Cause::NoTls, &["http response to https client"]),
            (Cause::RateLimit, &["toomanyrequests", "too many requests"]),
            (Cause::ServerFault, &["500 internal", "502 bad gateway", "503 service", "504 gateway"]),
            (Cause::OtherPlatform, &["no matching manifest", "no match for platform"]),
            (Cause::Login, &["unauthorized", "denied:", "access denied", "no basic auth", "403 forbidden"]),
            (Cause::NoSuchImage, &["manifest unknown", "name unknown", "not found", "http 404"]),
            (
                Cause::NoAnswer,
                &[
                    "dial tcp",
                    "no such host",
                    "i/o timeout",
                    "deadline exceeded",
                    "client.timeout",
                    "\": eof",
                    "reset by peer",
                ],
            ),
        ];
        let message = message.to_ascii_lowercase();
        let fits = |(_, signs): &&(_, &[&str])| signs.iter().any(|sign| message.contains(sign));
        SIGNS.iter().find(fits).map_or(Self::Unknown, |(cause, _)| *cause)
    }

    /// Whether the asker cannot talk to the server at all.
    pub fn is_out_of_reach(self) -> bool {
        use Cause::*;
        matches!(self, NoAnswer | Proxy | NoTls | UnknownAuthority | CertificateDate | CertificateName)
    }

    /// Whether the same request may succeed later.
    pub fn may_pass(self) -> bool {
        self.is_out_of_reach() || matches!(self, Self::RateLimit | Self::ServerFault)
    }

    /// None if the cause is not known: a guess would send the user the wrong way.
    pub fn help(self, asker: Asker) -> Option<&'static str> {
        use Asker::{Engine, ThisComputer};
        Some(match (self, asker) {
            (Self::NoAnswer, ThisComputer) => {
                "check that the server is on, and that this computer reaches it"
            }
            (Self::NoAnswer, Engine) => "check that the registry is on, and that the nodes reach it",
            (Self::UnknownAuthority, ThisComputer) => {
                "name your own certificate authority (CA) with `ca: FILE` in the inventory; for a public one, install the package ca-certificates"
            }
            (Self::UnknownAuthority, Engine) => {
                "name its certificate authority (CA) with `ca: FILE` in the inventory, and run `skep up`"
            }
            (Self::CertificateDate, _) => "renew the server's certificate, or set the clock",
            (Self::CertificateName, _) => {
                "make its certificate again with `openssl req … -addext subjectAltName=DNS:NAME`, or `IP:ADDRESS`"
            }
            (Self::Proxy, ThisComputer) => {
                "check the proxy, or add the server to `NO_PROXY`; on a manager, to `engine.proxy.no_proxy`"
            }
            (Self::Proxy, Engine) => "check the proxy, or add the registry to `engine.proxy.no_proxy`",
            (Self::NoTls, _) => {
                "add the registry to `insecure-registries` under `engine.options` in the inventory"
            }
            // Docker Hub gives the same answer for a name that does not exist.
            (Self::Login, _) => {
                "check the name of the image, and run `docker login` if its registry needs a login"
            }
            (Self::NoSuchImage, _) => "check the name and the tag of the image",
            (Self::OtherPlatform, _) => "use an image for the architecture of the nodes",
            (Self::RateLimit, _) => "the server limits its requests: try again later",
            (Self::ServerFault, _) => "the fault is at the server: try again later",
            (Self::DiskFull, ThisComputer) => {
                "free space on this computer for its cache, or let the nodes pull: `--download direct`"
            }
            (Self::DiskFull, Engine) => "`skep image prune` frees space on the nodes",
            (Self::Compression, _) => {
                "engines before 23 cannot unpack layers in zstd: push the image with gzip, or get a newer engine with \
                 `engine.source` in the inventory"
            }
            (Self::NotHere, _) => "run `skep image push` again for your own image, or use `--bundle`",
            (Self::Unknown, _) => return None,
        })
    }
}

/// The help for an engine's error about a registry. Empty if its cause is not known.
pub fn engine_help(message: &str) -> &'static str {
    Cause::of_engine(message).help(Asker::Engine).unwrap_or_default()
}

impl FetchError {
    /// The facts and the help in one text, for a place that has no line for help.
    pub fn with_help(&self) -> String {
        self.cause
            .help(Asker::ThisComputer)
            .map_or_else(|| self.facts.clone(), |help| format!("{self}; {help}"))
    }

    /// Empty if the cause is not known.
    pub fn help(&self) -> &'static str {
        self.cause.help(Asker::ThisComputer).unwrap_or_default()
    }
}

/// An engine quotes the whole answer of a server that is not a registry. This keeps only the title of such a page.
pub fn without_web_page(message: &str) -> String {
    let lower = message.to_ascii_lowercase();
    let Some(page) = lower.find("<!doctype html").or_else(|| lower.find("<html")) else {
        return message.to_owned();
    };
    let before = message[..page].split("invalid character").next().unwrap_or_default().trim_end_matches('"');
    match lower.find("<title>").and_then(|at| message[at + "<title>".len()..].split('<').next()) {
        Some(title) => {
            format!("{before}a web page with the title \"{}\"", crate::words::shortened(title, 80))
        }
        None => format!("{before}a web page"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_web_page_is_named_and_not_printed() {
        let said = r#"error parsing HTTP 404 response body: invalid character '<' looking for beginning of value: "<!DOCTYPE HTML>\n<html><title>Error response</title>""#;
        let short = without_web_page(said);
        assert_eq!(
            short,
            r#"error parsing HTTP 404 response body: a web page with the title "Error response""#
        );
        assert_eq!(Cause::of_engine(&short), Cause::NoSuchImage);
        assert_eq!(without_web_page("a < b"), "a < b");
    }

    #[test]
    fn the_words_of_engines_have_their_causes() {
        for (message, cause) in [
            (
                "Get \"https://r.lan/v2/\": x509: certificate signed by unknown authority",
                Cause::UnknownAuthority,
            ),
            (
                "failed to register layer: ApplyLayer exit status 1 stderr: archive/tar: invalid tar header",
                Cause::Compression,
            ),
            (
                "Head \"https://r.lan/v2/a/manifests/1\": received unexpected HTTP status: 503 Service Unavailable",
                Cause::ServerFault,
            ),
            (
                "failed to authorize: failed to fetch anonymous token: 503 Service Unavailable",
                Cause::ServerFault,
            ),
            ("toomanyrequests: You have reached your pull rate limit", Cause::RateLimit),
            ("write /var/lib/docker/tmp/GetImageBlob1: no space left on device", Cause::DiskFull),
            ("errors: denied: requested access to the resource is denied", Cause::Login),
            ("manifest for a:2 not found: manifest unknown", Cause::NoSuchImage),
            ("dial tcp 192.168.2.9:443: connect: connection refused", Cause::NoAnswer),
            (r#"Get "http://192.168.2.9:5000/v2/": EOF"#, Cause::NoAnswer),
            ("open /etc/docker/certs.d/r.lan: permission denied", Cause::Unknown),
        ] {
            assert_eq!(Cause::of_engine(message), cause, "{message}");
        }
        assert_eq!(engine_help("something new"), "");
    }
}
