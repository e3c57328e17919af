//! Signatures of modules: minisign signatures, verified with keys that the cluster trusts.
//!
//! The trusted keys, and whether signatures are required, are replicated settings. A signature goes
//! through the log with its module, so all frontends decide alike. A signature is verified once,
//! when its module is installed. The key that matched is stored, and must still be trusted when the
//! module is activated.

use minisign_verify::{PublicKey, Signature};
use quorate_wire::{Failure, codec};

use super::activation_check::refused;
use super::registry::{Installed, Registry};

/// The setting with the trusted public keys of minisign in base64, separated by `;`.
pub const TRUSTED_KEYS: &str = "module_trusted_keys";
/// The setting that refuses modules without a signature by a trusted key, if it is `true`.
pub const REQUIRE: &str = "require_module_signatures";

/// Longest signature file, in bytes. A longer one is refused.
pub const SIGNATURE_BYTES_MAX: usize = 2 << 10;

/// A verified signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signed {
    /// The text of the signature file.
    pub signature: String,
    /// The public key that it was verified with.
    pub key: String,
}
codec!(struct Signed { signature, key });

/// Returns whether a value is valid for [`TRUSTED_KEYS`].
pub fn are_keys(value: &str) -> bool {
    keys(value).all(|key| PublicKey::from_base64(key).is_ok())
}

fn keys(value: &str) -> impl Iterator<Item = &str> {
    value.split(';').map(str::trim).filter(|key| !key.is_empty())
}

impl Registry {
    /// Verifies the signature of a file that is being installed, if there is one.
    ///
    /// # Errors
    /// Fails if a required signature is missing, or if the signature was not made for this file
    /// with a trusted key.
    pub fn verify(
        &self,
        file: &[u8],
        signature: Option<String>,
    ) -> Result<Option<Signed>, Failure> {
        let Some(text) = signature else {
            return if self.requires_signatures() { Err(unsigned()) } else { Ok(None) };
        };
        if text.len() > SIGNATURE_BYTES_MAX {
            let message = format!("a signature has at most {SIGNATURE_BYTES_MAX} bytes");
            return Err(refused(message));
        }
        let signature = Signature::decode(&text)
            .map_err(|_| refused("the signature is not in the format of minisign".to_owned()))?;
        let by = self.trusted_keys().find(|key| {
            let key = PublicKey::from_base64(key);
            key.is_ok_and(|key| key.verify(file, &signature, false).is_ok())
        });
        match by {
            Some(key) => Ok(Some(Signed { key: key.to_owned(), signature: text })),
            None => Err(refused(format!(
                "the signature was not made for this file by a key that the cluster trusts; the \
                 setting {TRUSTED_KEYS} lists {} keys",
                self.trusted_keys().count()
            ))),
        }
    }

    /// Checks the signature of a module that is to be activated.
    ///
    /// # Errors
    /// Fails if signatures are required and the module has none by a key that is trusted now.
    pub fn check_signed(&self, target: &Installed) -> Result<(), Failure> {
        if !self.requires_signatures() {
            return Ok(());
        }
        let signed = target.signed.as_ref().ok_or_else(unsigned)?;
        if self.trusted_keys().any(|key| key == signed.key) {
            return Ok(());
        }
        let message =
            format!("the module is signed by {}, which is not trusted any more", signed.key);
        Err(refused(message))
    }

    /// Describes for people which key signed a module, and whether it is still trusted.
    pub fn signed_by(&self, signed: Option<&Signed>) -> String {
        match signed {
            Some(Signed { key, .. }) if self.trusted_keys().any(|trusted| trusted == key) => {
                key.clone()
            }
            Some(Signed { key, .. }) => format!("{key}, which is not trusted any more"),
            None if self.requires_signatures() => format!("nobody, and {REQUIRE} is on"),
            None => "nobody".to_owned(),
        }
    }

    fn requires_signatures(&self) -> bool {
        self.settings.get(REQUIRE).is_some_and(|value| value == "true")
    }

    fn trusted_keys(&self) -> impl Iterator<Item = &str> {
        self.settings.get(TRUSTED_KEYS).into_iter().flat_map(|value| keys(value))
    }
}

fn unsigned() -> Failure {
    refused(format!("the module is not signed, and {REQUIRE} is on"))
}
