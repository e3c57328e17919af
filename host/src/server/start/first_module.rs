//! Chooses the module with which a frontend would found a cluster.

use bytes::Bytes;

use super::StartOptions;
use crate::config::has_data;
use crate::server::StartError;

/// Returns the module inside the program, if it has one.
pub(super) fn builtin(options: &StartOptions) -> Option<Bytes> {
    Some(options.default_module.clone()).filter(|file| !file.is_empty())
}

/// Returns the bytes of the first module. They are empty if there is none.
pub(super) async fn first_module(options: &StartOptions) -> Result<Bytes, StartError> {
    let Some(path) = &options.module else { return Ok(options.default_module.clone()) };
    match tokio::fs::read(path).await {
        Ok(bytes) => Ok(bytes.into()),
        // A service manager names the file at each start, also after somebody has removed it. The
        // default module must not step in, in case the founding was interrupted.
        Err(error) if has_data(&options.config.meta_dir) => {
            tracing::warn!(
                "module file {} cannot be read: {error}; only a new cluster needs it",
                path.display()
            );
            Ok(Bytes::new())
        }
        Err(source) => Err(StartError::ModuleFile { path: path.clone(), source }),
    }
}
