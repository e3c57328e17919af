//! The access to an object store that a module lets the frontend give to a client.

use std::collections::BTreeMap;

use crate::{BodyPart, Codec, codec, percent_decode, percent_encode};

/// A part of an answer that the frontend fills with the members of a JSON object. The module
/// decides who gets the access, and never sees a key.
///
/// [`BodyPart`] cannot grow. So a delegation that [`BodyPart::Keys`] cannot express travels as keys
/// for no folder, which an earlier host refuses.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Delegation {
    /// The settings with one credential.
    Keys(KeyScope),
    /// The members `uri` and `headers`. The client adds these headers to its request.
    Signature(S3Request),
    /// Works as [`Keys`](Self::Keys), with further settings for clients. A setting of the frontend
    /// with the same name wins. A host before release 0.5.0 refuses this form.
    KeysWithDefaults(KeyScope, BTreeMap<String, String>),
}
codec!(enum Delegation {
    0 = Keys(scope), 1 = Signature(request), 2 = KeysWithDefaults(scope, defaults),
});

/// The folders that one credential opens.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct KeyScope {
    /// The URLs of the folders that the client reads, at least one.
    pub folders: Vec<String>,
    /// The folders among these in which the client also writes.
    pub written: Vec<String>,
    /// True if the client must not write elsewhere. A frontend that cannot limit its keys then
    /// gives keys that only read.
    pub is_confined: bool,
    /// True if temporary keys should expire as early as the store allows.
    pub is_brief: bool,
    /// The path at which the client gets new keys before temporary ones expire.
    pub renewal: String,
}
codec!(struct KeyScope { folders, written, is_confined, is_brief, renewal });

/// A request to S3 that the module has allowed.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct S3Request {
    /// The URLs of the folders that the request touches, at least one, all in one bucket.
    pub folders: Vec<String>,
    /// The method in upper case.
    pub method: String,
    /// The scheme, host and port.
    pub origin: String,
    /// True if the module has read the bucket from the host, and not from the path.
    pub is_virtual_hosted: bool,
    /// The decoded path, with its first slash.
    pub path: String,
    /// The decoded parameters of the query.
    pub parameters: BTreeMap<String, String>,
    /// The headers that the signature covers, by their names in lower case.
    pub headers: BTreeMap<String, String>,
}
codec!(struct S3Request { folders, method, origin, is_virtual_hosted, path, parameters, headers });

impl KeyScope {
    /// Returns the scope that reads some folders and, with `writes`, writes all of them.
    pub fn new(folders: &[String], writes: bool, renewal: &str) -> Self {
        let written = if writes { folders.to_vec() } else { Vec::new() };
        Self { folders: folders.to_vec(), written, renewal: renewal.to_owned(), ..Self::default() }
    }
}

impl Delegation {
    /// A setting of [`KeysWithDefaults`](Self::KeysWithDefaults) that is meant for the frontend.
    /// Each line has a folder of the scope, `/*`, and the ending of a name, in which `?` stands for
    /// one character. Temporary keys of S3 may put such files, but not delete them. A frontend that
    /// cannot allow that gives the keys without this right.
    #[doc(hidden)]
    pub const UPLOADS: &'static str = "quorate.uploads";

    /// Returns the delegation in a part of an answer, if the part has a valid one.
    pub fn of(part: &BodyPart) -> Option<Self> {
        let BodyPart::Keys { folders, writes, renewal } = part else { return None };
        match folders.is_empty() {
            true => Self::unpack(&percent_decode(renewal)?).ok(),
            false => Some(Self::Keys(KeyScope::new(folders, *writes, renewal))),
        }
    }

    /// Returns the part of an answer that carries the delegation.
    pub fn part(&self) -> BodyPart {
        if let Self::Keys(scope @ KeyScope { folders, written, renewal, .. }) = self
            && !folders.is_empty()
            && *scope == KeyScope::new(folders, !written.is_empty(), renewal)
        {
            let (folders, renewal) = (folders.clone(), renewal.clone());
            return BodyPart::Keys { folders, writes: !written.is_empty(), renewal };
        }
        BodyPart::Keys { folders: Vec::new(), writes: false, renewal: percent_encode(&self.pack()) }
    }

    /// Returns the folders to which the client gets access.
    pub fn folders(&self) -> &[String] {
        match self {
            Self::Keys(scope) | Self::KeysWithDefaults(scope, _) => &scope.folders,
            Self::Signature(request) => &request.folders,
        }
    }
}
