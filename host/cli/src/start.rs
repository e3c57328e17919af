//! `quorate start`: runs a frontend.

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, io};

use anyhow::{Context, anyhow};
use clap::Args;
use futures_util::FutureExt;
use quorate::config::secrets::shown_path;
use quorate::config::{Config, Setting};
use quorate::server::{Frontend, RequiredAction, RootPassword, SetLogLevel, StartOptions};
use quorate::session::Audit;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::daemon::Starter;
use super::edition::{self, CATALOG, FrontendWorker, HAS_LAKE};
use super::settings::Source;
use super::{Exit, allocator, exit, first_module, log, restart, table};

/// The variable for `--module`, as a service manager or a container sets it.
pub const MODULE_VARIABLE: &str = "QUORATE_MODULE";
/// The help of `--module`.
pub const MODULE_HELP: &str = if HAS_LAKE {
    "Component file of the first module of a new cluster (default: the catalog)"
} else {
    "Component file of the first module; needed only to found a new cluster"
};
/// The file of this program, even if a package has replaced it since the start.
const OWN_PROGRAM: &str = "/proc/self/exe";

#[derive(Args, Clone)]
pub struct Arguments {
    #[command(flatten)]
    pub source: Source,
    /// Frontends (host:edit_log_port) through which to join the cluster; needed only at the first
    /// start
    #[arg(long, env = "QUORATE_HELPER", value_delimiter = ',', value_name = "HOST:PORT")]
    helper: Vec<String>,
    /// Token that ALTER SYSTEM ADD has returned; needed only at the first start, and only without
    /// the cluster's join.secret beside the configuration file
    #[arg(long, env = "QUORATE_JOIN_TOKEN", hide_env_values = true, value_name = "TOKEN")]
    join_token: Option<String>,
    /// Run in the background; the command returns when the frontend serves clients or has failed
    #[arg(long)]
    pub daemon: bool,
    /// Write the log and the audit log to standard output (configuration key sys_log_to_console)
    #[arg(long)]
    logconsole: bool,
    /// Register this frontend by IP address or by host name (configuration key host_type)
    #[arg(long, visible_alias = "host_type", value_name = "IP|FQDN", ignore_case = true)]
    #[arg(value_parser = ["IP", "FQDN"])]
    host_type: Option<String>,
    #[arg(long, env = MODULE_VARIABLE, value_name = "FILE", help = MODULE_HELP)]
    pub module: Option<PathBuf>,
    /// File whose first line becomes the password of root, if the old one was forgotten; needs a
    /// leader, and must be given for one start only
    #[arg(long, value_name = "FILE")]
    pub reset_root_password_from: Option<PathBuf>,
    /// Stop when standard input is closed
    #[arg(long, hide = true)]
    stop_with_stdin: bool,
    /// Report the progress of the start on standard input, a socket to the parent process
    #[arg(long, hide = true, conflicts_with_all = ["stop_with_stdin", "daemon"])]
    pub started_as_daemon: bool,
    /// The process has run the frontend before, and has started again in order to heal it
    #[arg(long, hide = true)]
    restarted: bool,
}

impl Arguments {
    /// Returns whether a first start joins through helpers.
    pub fn joins(&self) -> bool {
        self.helper.iter().any(|helper| !helper.is_empty())
    }
}

/// Tokens that signals cancel. `stop` begins an orderly stop. `hurry` shortens the time that
/// running statements have to finish. `at_once` ends the delay for load balancers.
#[derive(Clone, Default)]
struct Stops {
    stop: CancellationToken,
    hurry: CancellationToken,
    at_once: CancellationToken,
}

impl Stops {
    fn hurry(&self, is_at_once: bool) {
        if is_at_once {
            self.at_once.cancel();
        }
        self.hurry.cancel();
        self.stop.cancel();
    }
}

pub async fn run(mut arguments: Arguments) -> Result<(), Exit> {
    let is_restarted = arguments.restarted;
    if is_restarted {
        // `root` may have got another password since.
        arguments.reset_root_password_from = None;
    }
    let mut starter = Starter::attach(arguments.started_as_daemon)?;
    let mut ended = match configuration(&arguments) {
        Ok((config, warnings)) => serve_with_log(arguments, config, warnings, &mut starter).await,
        Err(exit) => Err(exit),
    };

    if ended.as_ref().is_err_and(|exit| exit.code == exit::RESTART) {
        let error = start_again(is_restarted);
        ended = Err(anyhow!("cannot start again ({error}); the next start heals the data").into());
    }
    if let Err(exit) = &ended {
        starter.failed(&format!("{:#}", exit.error));
    }
    ended
}

/// Runs this program again in the same process, which ends all threads and frees all locks and
/// ports. A supervisor notices nothing. Returns only if that fails.
fn start_again(is_restarted: bool) -> io::Error {
    // The process is named after the file, so the usual path is the first choice.
    let program = env::current_exe().ok().filter(|path| path.exists());
    let mut command = Command::new(program.unwrap_or_else(|| OWN_PROGRAM.into()));
    let mut arguments = env::args_os();
    command.arg0(arguments.next().unwrap_or_default()).args(arguments);
    if !is_restarted {
        command.arg("--restarted");
    }
    command.exec()
}

/// Starts the log and runs the frontend. The log is complete when this returns.
async fn serve_with_log(
    arguments: Arguments,
    config: Config,
    warnings: Vec<String>,
    starter: &mut Starter,
) -> Result<(), Exit> {
    let (set_log_level, lines, audit) =
        log::start(&config).map_err(|error| restart::after_log_error(error, &config))?;
    let has_log_file = !config.sys_log_dir.as_os_str().is_empty();
    let secrets = config.secrets();
    let mut ended = serve(arguments, config, warnings, (set_log_level, audit), starter).await;
    if let Err(exit) = &mut ended
        && !secrets.is_empty()
    {
        exit.error = anyhow!(secrets.hide(&format!("{:#}", exit.error)));
    }
    // The caller prints the reason to standard error, which is the log if there is no file.
    if let Err(exit) = &ended
        && (has_log_file || exit.code == exit::RESTART)
    {
        tracing::error!("{:#}", exit.error);
    }
    lines.finish(log::FINISH_TIMEOUT);
    ended
}

async fn serve(
    arguments: Arguments,
    config: Config,
    warnings: Vec<String>,
    (set_log_level, audit): (SetLogLevel, Audit),
    starter: &mut Starter,
) -> Result<(), Exit> {
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    if let Err(error) = allocator::release_when_idle() {
        tracing::warn!("this program keeps more memory than it needs: {error}");
    }
    crate::signals::log_file_limit()?;
    let settings_watch = restart::SettingsWatch::new(&arguments, &config);
    let stops = Stops::default();
    if config.stop_delay.0.is_zero() {
        stops.at_once.cancel();
    }
    tokio::spawn(wait_for_stop(stops.clone(), arguments.stop_with_stdin));
    let reset_from = arguments.reset_root_password_from.as_deref();
    let root_password = root_password(&config, reset_from).map_err(Exit::usage)?;
    let founds_lake =
        arguments.module.is_none() && first_module::may_found(&config, arguments.joins());
    let (progress, waits) = watch::channel(String::new());
    let options = StartOptions {
        config: config.clone(),
        helpers: arguments.helper,
        join_token: arguments.join_token,
        conf_file: arguments.source.conf,
        default_module: CATALOG.unwrap_or_default().into(),
        module: arguments.module,
        root_password,
        set_log_level: Some(set_log_level),
        audit,
        progress,
    };
    let notes = starter.notes(&config)?;
    let frontend = tokio::select! {
        // A stop during the start makes `Frontend::start` fail. That is not an error, so check
        // `stop` first.
        biased;
        () = stops.stop.cancelled() => return Ok(()),
        started = Frontend::start(options, stops.stop.clone(), &notes).boxed_local() => {
            started.map_err(|error| restart::after_start_error(error, &config))?
        }
        () = starter.relay(waits) => return Ok(()),
    };
    restart::note_running(&config);
    if reset_from.is_some() {
        notes(
            "this start replaces the password of root in the whole cluster, as soon as a leader \
             answers; leave out --reset-root-password-from at the next start",
        );
    }
    let identity = frontend.identity();
    let name = format!("frontend {} of cluster {}", identity.node, identity.cluster);
    tracing::info!("{name} serves clients");
    let worker = FrontendWorker::start(&config, &frontend, founds_lake);
    let report_to_starter = async {
        starter.enters(&format!("{name} has joined and waits for the cluster's state"));
        frontend.usable().await;
        starter.serves(&name);
        starter.systemd.follow(&name, || frontend.not_ready()).await;
    };
    let failed = tokio::select! {
        () = report_to_starter => None,
        () = settings_watch.run(frontend.local()) => None,
        () = stops.stop.cancelled() => None,
        reason = frontend.failed() => Some(reason),
    };
    restart::note_stopping(&config);
    worker.stop().await;
    match failed {
        None => {
            tracing::info!("stopping");
            starter.stops();
            frontend.linger(&stops.at_once).await;
            frontend.stop(&stops.hurry).await;
            tracing::info!("stopped");
            Ok(())
        }
        // This frontend was dropped or misconfigured, but all its parts work. So running statements
        // may finish.
        Some((ending @ (RequiredAction::Expelled | RequiredAction::Usage), reason)) => {
            starter.stops();
            frontend.stop(&stops.hurry).await;
            Err(Exit::new(exit::code(ending), anyhow!(reason)))
        }
        // Skip the orderly stop, because the part that failed could block it. All acknowledged
        // writes are on disk.
        Some((ending, reason)) => {
            std::mem::forget(frontend);
            // The new program would not know of the signal. The next start heals the data.
            if ending == RequiredAction::Restart && stops.stop.is_cancelled() {
                return Ok(());
            }
            Err(Exit::new(exit::code(ending), anyhow!("this frontend cannot continue: {reason}")))
        }
    }
}

/// Returns the password for `root` that this start sets: the new one, or else the first one.
fn root_password(
    config: &Config,
    reset_from: Option<&Path>,
) -> anyhow::Result<Option<RootPassword>> {
    let Some(file) = reset_from else {
        return Ok(config.root_password_file.as_deref().map(RootPassword::first));
    };
    let password = RootPassword::replacement(file);
    password.map(Some).with_context(|| format!("cannot use the password in {}", shown_path(file)))
}

/// Returns the configuration of a start, and warnings about it. Checks each file that it names.
pub fn configuration(arguments: &Arguments) -> Result<(Config, Vec<String>), Exit> {
    let gets_password = arguments.reset_root_password_from.is_some().then_some(true);
    let (config, warnings) = check(arguments, gets_password)?;
    // Without a folder, the log shows them on standard error. The parent of a daemon prints them.
    if !config.sys_log_dir.as_os_str().is_empty() && !arguments.started_as_daemon {
        warnings.iter().for_each(|warning| table::print_error(&format!("warning: {warning}")));
    }
    Ok((config, warnings))
}

/// Makes the checks of a start. `has_password` tells whether `root` has or gets one, if the caller
/// knows that better than the data directory. Blocks.
pub fn check(
    arguments: &Arguments,
    has_password: Option<bool>,
) -> Result<(Config, Vec<String>), Exit> {
    let (config, mut warnings) = settings(arguments)?;
    let joins = arguments.joins();
    warnings
        .extend(quorate::server::check_files(&config, joins).map_err(restart::after_config_error)?);
    quorate::server::check_closed(&config, has_password).map_err(restart::after_config_error)?;
    let of_worker = edition::check_worker(&config);
    warnings.extend(of_worker.map_err(|error| restart::after_worker_error(error, &config))?);
    if first_module::may_found(&config, joins) {
        warnings.extend(first_module::check_start(&config, arguments.module.as_deref())?);
    }
    let limits = quorate::server::doctor::check_limits(&config);
    warnings.extend(limits.map_err(|reason| Exit::usage(anyhow!(reason)))?);
    Ok((config, warnings))
}

/// Returns the configuration that results from the arguments, and warnings about it.
pub fn settings(arguments: &Arguments) -> Result<(Config, Vec<String>), Exit> {
    let (mut settings, mut warnings) = arguments.source.read().map_err(restart::after_error)?;
    warnings.extend(edition::unused_settings(&settings));
    if let Some(host_type) = &arguments.host_type {
        let (value, source_name) = (host_type.to_ascii_uppercase(), "--host_type".to_owned());
        settings.insert("host_type".to_owned(), Setting { value, source_name });
    }
    if arguments.logconsole {
        let (value, source_name) = ("true".to_owned(), "--logconsole".to_owned());
        settings.insert("sys_log_to_console".to_owned(), Setting { value, source_name });
    }
    let in_background = arguments.daemon || arguments.started_as_daemon;
    if in_background && quorate::config::text(&settings, "sys_log_dir").is_empty() {
        let (value, source_name) = (log::FOLDER.to_owned(), "--daemon".to_owned());
        settings.insert("sys_log_dir".to_owned(), Setting { value, source_name });
    }
    let mut config = quorate::server::configure(&settings).map_err(restart::after_config_error)?;
    warnings.extend(quorate::server::keep_short_name(&mut config));
    warnings.extend(config.ignored_values().iter().map(|wrong| format!("{wrong}; it is ignored")));
    if in_background && config.logs.to_console {
        return Err(Exit::usage(anyhow!(
            "a frontend in the background has no console: leave out --daemon, or --logconsole and \
             sys_log_to_console"
        )));
    }
    Ok((config, warnings))
}

/// Stops the frontend on a signal. SIGUSR1 keeps `stop_delay_seconds` and gives running statements
/// time to finish. SIGTERM keeps only the delay. SIGINT keeps neither, nor does SIGTERM during a
/// stop. After that, one more of these two ends the process at once. If `with_stdin` is set, the
/// end of standard input has the effect of the first SIGINT.
async fn wait_for_stop(stops: Stops, with_stdin: bool) {
    let kinds = [SignalKind::terminate(), SignalKind::interrupt(), SignalKind::user_defined1()];
    let [Ok(mut terminate), Ok(mut interrupt), Ok(mut leave)] = kinds.map(signal) else {
        table::print_error("quorate: cannot install signal handlers");
        return;
    };
    let stdin_closed = super::signals::stdin_closed();
    tokio::pin!(stdin_closed);
    let mut open = with_stdin;
    while !(stops.hurry.is_cancelled() && stops.at_once.is_cancelled()) {
        tokio::select! {
            _ = terminate.recv() => stops.hurry(stops.stop.is_cancelled()),
            _ = interrupt.recv() => stops.hurry(true),
            _ = leave.recv() => stops.stop.cancel(),
            () = &mut stdin_closed, if open => {
                open = false;
                stops.hurry(true);
            }
        }
    }
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    exit::end(exit::FAILED);
}
