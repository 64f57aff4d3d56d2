//! Why a server has not taken a message. Pure.

use std::{fmt, io};

use lettre::transport::smtp::extension::Extension;

/// A failed submission.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The connection or its encryption has failed.
    #[error(transparent)]
    Connection(#[from] io::Error),
    /// The server has replied with an error.
    #[error("the server refused {0}: {1}")]
    Refused(Step, Reply),
    /// The response is not that of an SMTP server.
    #[error("the server does not speak SMTP; check the port, and `smtp://` or `smtps://`")]
    NotSmtp,
    /// The connection should be encrypted, but the server cannot do that.
    #[error("the server does not offer STARTTLS")]
    NoTls,
    /// The server offers neither `PLAIN` nor `LOGIN`.
    #[error("the server offers no login with a password; it may need `tls: true`")]
    NoPasswordLogin,
    /// The server does not offer `XOAUTH2`.
    #[error("the server offers no login with OAuth (XOAUTH2); it may need `tls: true`")]
    NoTokenLogin,
    /// The message needs an extension that the server lacks.
    #[error("the server lacks {0}, which the message needs; use addresses in ASCII")]
    Lacks(Extension),
}

/// The part of a submission that a reply refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// The first reply, or `EHLO`.
    Greeting,
    /// `STARTTLS`.
    Encryption,
    /// `AUTH`.
    Login,
    /// `MAIL`.
    Sender,
    /// `RCPT`.
    Recipient,
    /// `DATA`. The server has not seen the content yet.
    Transfer,
    /// The content of the message.
    Content,
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Greeting => "the greeting",
            Self::Encryption => "STARTTLS",
            Self::Login => "the login",
            Self::Sender => "the sender",
            Self::Recipient => "a recipient",
            Self::Transfer => "the transfer",
            Self::Content => "the message",
        })
    }
}

/// A negative reply.
#[derive(Clone, Debug)]
pub struct Reply {
    /// Its code, such as 550.
    pub code: u16,
    /// Its lines, joined with spaces. A server may quote the password here.
    pub text: String,
}

impl Reply {
    /// Whether the same request will fail again.
    pub const fn is_permanent(&self) -> bool {
        self.code >= 500
    }

    /// The codes without any free text, such as `550 5.1.1`.
    pub fn codes(&self) -> String {
        self.status().map_or_else(|| self.code.to_string(), |status| format!("{} {status}", self.code))
    }

    /// The next step for replies whose cause is easy to mistake.
    pub fn advice(&self) -> Option<&'static str> {
        match self.status()? {
            // Microsoft also sends 5.7.139 for a wrong password.
            "5.7.139" if !self.text.contains("disabled") => None,
            "5.7.30" | "5.7.139" => Some(
                "Microsoft allows no login with a password for this mailbox; use OAuth in `email.send`, or a relay",
            ),
            "5.2.252" | "5.7.60" => Some("the user may not send as `from`"),
            _ => None,
        }
    }

    /// The enhanced status code of RFC 3463.
    fn status(&self) -> Option<&str> {
        let is_number = |part: &str| (1..=3).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit());
        self.text.split(' ').next().filter(|word| word.split('.').count() == 3 && word.split('.').all(is_number))
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.code, self.text)?;
        self.advice().map_or(Ok(()), |advice| write!(formatter, "; {advice}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_disabled_passwords_are_blamed_on_oauth() {
        for (code, text, codes, needs_oauth) in [
            (550, "5.7.30 Basic authentication is not supported for Client Submission.", "550 5.7.30", true),
            (535, "5.7.139 Authentication unsuccessful, basic authentication is disabled.", "535 5.7.139", true),
            (535, "5.7.139 Authentication unsuccessful, the user credentials were incorrect.", "535 5.7.139", false),
            (535, "s3.cr.et is wrong", "535", false),
        ] {
            let reply = Reply { code, text: text.to_owned() };
            assert_eq!((reply.codes().as_str(), reply.to_string().contains("OAuth")), (codes, needs_oauth));
        }
    }
}
