//! `walrus-tui`: parses the command line, starts the data source and the console.

use std::{
    io::{IsTerminal as _, Write as _},
    net::SocketAddr,
    path::Path,
    process::ExitCode,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use clap::{CommandFactory as _, Parser as _};
use walrus_admin_api::printable_lines;
use walrus_admin_client::context::Config;
use walrus_recording::file::Writer;
use walrus_tui::{
    app::{App, Target},
    args::{Args, Command, Output, Replay},
    once,
    once::{cast, svg},
    runtime,
    runtime::{Recording, Settings},
    source,
    source::{Source, live, simulated::Demo},
    startup,
    web::{self, Feed},
};

/// How long `--once` waits for data.
const PATIENCE: Duration = Duration::from_secs(10);
/// The same for a Kafka cluster, whose first round of requests takes longer with many brokers.
const KAFKA_PATIENCE: Duration = Duration::from_secs(120);
/// Exit status for wrong usage, the same as clap's.
const USAGE: u8 = 2;

fn main() -> ExitCode {
    let args = Args::parse();
    let done = match &args.command {
        Some(Command::Man { dir }) => man(dir.as_deref()),
        Some(Command::Keys) => keys(&args),
        Some(Command::Replay(replay)) => play(&args, replay),
        None => args.at.map_or_else(|| show(&args), |at| look_back(&args, at)),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err((status, why)) => {
            // The terminal is restored at this point.
            drop(writeln!(std::io::stderr(), "walrus-tui: {}", printable_lines(&why)));
            status.into()
        }
    }
}

type Failed = (u8, String);

fn failed(why: impl std::fmt::Display) -> Failed {
    (1, why.to_string())
}

fn wrong(why: impl std::fmt::Display) -> Failed {
    (USAGE, why.to_string())
}

fn show(args: &Args) -> Result<(), Failed> {
    let view = &args.view;
    let config = startup::config(view).map_err(wrong)?;
    let mut app = startup::app(view, &config).map_err(wrong)?;
    if let Some(listen) = args.web.address {
        let feed = if args.demo {
            Feed::Demo(Demo::of(startup::simulated(args)))
        } else {
            Feed::Live(connect(args, &config, &mut app)?)
        };
        return serve(args, listen, feed, &app, &config);
    }
    if let Some(path) = &view.cast {
        if !args.demo {
            return Err(wrong(
                "--cast needs --demo or a recording; a live cluster cannot be written as a cast",
            ));
        }
        let mut simulated = startup::simulated(args);
        let frames = cast::demo(&mut app, &mut simulated, args.lasts);
        return write_cast(path, view.size, frames);
    }
    if !view.once {
        terminal()?;
    } else if args.record.is_some() && !args.demo {
        return Err(wrong(
            "--record cannot be combined with --once: one screen is not a recording",
        ));
    }
    if view.once && args.demo {
        let mut simulated = startup::simulated(args);
        let file = args.record.as_deref().map(recording).transpose()?;
        once::play(&mut app, &mut simulated, once::DEMO_SECONDS, file.as_deref())
            .map_err(failed)?;
        once::press(&mut app, &mut simulated, args.press.as_deref().unwrap_or_default());
        return write_once(args, app);
    }
    let began = Instant::now();
    let source: Box<dyn Source> = if args.demo {
        Box::new(Demo::of(startup::simulated(args)))
    } else {
        Box::new(connect(args, &config, &mut app)?)
    };
    let file = args.record.as_deref().map(recording).transpose()?;
    let running = source::start(source, began).map_err(failed)?;
    if view.once {
        let patience = if app.kind().is_kafka() { KAFKA_PATIENCE } else { PATIENCE };
        once::fill(&mut app, &running, patience).map_err(failed)?;
        return write_once(args, app);
    }
    let recording = Recording { in_memory: true, file };
    run(args, app, running, Settings { began, recording, config })
}

/// The cluster that the command line chooses. It becomes the target of `app`.
fn connect(args: &Args, config: &Config, app: &mut App) -> Result<live::Cluster, Failed> {
    let chosen = startup::chosen(args, config).map_err(wrong)?;
    startup::send(app, &chosen, config);
    let cluster = live::Cluster::of(&chosen).map_err(wrong)?;
    for warning in cluster.warnings() {
        drop(writeln!(std::io::stderr(), "walrus-tui: {}", printable_lines(&warning)));
    }
    Ok(cluster)
}

/// Runs `walrus-tui --web`, on the screen that `app` shows.
fn serve(
    args: &Args,
    listen: SocketAddr,
    feed: Feed,
    app: &App,
    config: &Config,
) -> Result<(), Failed> {
    if args.record.is_some() && app.kind().is_kafka() {
        return Err(wrong("--record cannot be combined with --web; record in a terminal"));
    }
    if args.record.is_some() {
        return Err(wrong("--record cannot be combined with --web; the nodes keep the last day"));
    }
    signals()?;
    let ready = |url: &str| {
        writeln!(std::io::stdout(), "{url}")?;
        writeln!(std::io::stderr(), "Open this URL in a browser. Ctrl-C ends the console.")
    };
    let served =
        web::serve(listen, &args.web, feed, app.target.clone(), config, app.place().clone(), ready);
    served.map_err(|why| if why.is_usage() { wrong(why) } else { failed(why) })
}

fn recording(path: &Path) -> Result<Arc<Mutex<Writer<std::fs::File>>>, Failed> {
    let file = Writer::create(path);
    let file = file.map_err(|why| failed(format!("cannot record to {}: {why}", path.display())))?;
    Ok(Arc::new(Mutex::new(file)))
}

fn terminal() -> Result<(), Failed> {
    if std::io::stdin().is_terminal() && std::io::stdout().is_terminal() {
        return Ok(());
    }
    Err(wrong(
        "standard input and output must be a terminal; walrus-tui --once writes one screen \
         anywhere",
    ))
}

fn run(args: &Args, app: App, running: source::Running, settings: Settings) -> Result<(), Failed> {
    signals()?;
    let drawn = || assert!(!args.test_panic, "as asked for");
    runtime::run(app, running, settings, drawn).map_err(failed)
}

/// Runs `walrus-tui replay`.
fn play(args: &Args, replay: &Replay) -> Result<(), Failed> {
    let view = &args.view;
    let config = startup::config(view).map_err(wrong)?;
    let mut app = startup::app(view, &config).map_err(wrong)?;
    if replay.at.is_some() && !view.once && args.web.address.is_none() {
        return Err(wrong("--at needs --once or --web; in the console, the key t goes to a time"));
    }
    app.replay(replay.speed);
    let mut recording = source::replay::Replay::open(&replay.file).map_err(failed)?;
    if let Some(path) = &view.cast {
        let frames = cast::replay(&mut app, &mut recording);
        return write_cast(path, view.size, frames);
    }
    if let Some(listen) = args.web.address {
        app.tape = recording.into_tape();
        app.show_at(replay.at.as_deref()).map_err(failed)?;
        return serve(args, listen, Feed::Recording(app.tape.clone(), app.wall()), &app, &config);
    }
    if view.once {
        once::at(&mut app, &mut recording, replay.at.as_deref()).map_err(failed)?;
        return write_once(args, app);
    }
    run_recording(args, app, Box::new(recording))
}

fn run_recording(args: &Args, app: App, recording: Box<dyn Source>) -> Result<(), Failed> {
    terminal()?;
    let began = Instant::now();
    let running = source::start(recording, began).map_err(failed)?;
    let settings = Settings { began, recording: Recording::default(), config: Config::default() };
    run(args, app, running, settings)
}

/// Runs `walrus-tui --at`.
fn look_back(args: &Args, at: walrus_types::TimestampMs) -> Result<(), Failed> {
    let config = startup::config(&args.view).map_err(wrong)?;
    let mut app = startup::app(&args.view, &config).map_err(wrong)?;
    let chosen = startup::chosen(args, &config).map_err(wrong)?;
    // The past cannot be changed, so it has the name of its cluster but no lock.
    app.target = Target { is_production: false, ..Target::to(&chosen) };
    let cluster = live::Cluster::of(&chosen).map_err(wrong)?;
    let file = std::io::Cursor::new(source::history::around(cluster, at).map_err(failed)?);
    let mut recording = source::replay::Replay::new(file).map_err(failed)?;
    if let Some(listen) = args.web.address {
        return serve(
            args,
            listen,
            Feed::Recording(recording.into_tape(), Some(at)),
            &app,
            &config,
        );
    }
    app.replay("1".parse().map_err(failed)?);
    once::at(&mut app, &mut recording, None).map_err(failed)?;
    app.show_wall(at);
    if args.view.once {
        write_once(args, app)
    } else {
        run_recording(args, app, Box::new(recording))
    }
}

fn keys(args: &Args) -> Result<(), Failed> {
    let config = startup::config(&args.view).map_err(wrong)?;
    let table = startup::keys(&config).map_err(wrong)?.markdown();
    std::io::stdout().write_all(table.as_bytes()).map_err(failed)
}

fn write_cast(
    path: &Path,
    size: (u16, u16),
    mut frames: impl FnMut(&mut cast::Cast) -> Result<(), cast::CastError>,
) -> Result<(), Failed> {
    let mut cast = cast::Cast::new(size).map_err(failed)?;
    frames(&mut cast).map_err(failed)?;
    std::fs::write(path, cast.written()).map_err(|why| failed(format!("{}: {why}", path.display())))
}

fn write_once(args: &Args, mut app: App) -> Result<(), Failed> {
    let size = args.view.size;
    let written = match args.view.output {
        Output::Text => once::text(&once::picture(&mut app, size)),
        Output::Json => {
            let json = serde_json::to_string_pretty(&once::json(&app)).map_err(failed)?;
            format!("{json}\n")
        }
        Output::Svg => svg::svg(&once::picture(&mut app, size)),
    };
    std::io::stdout().write_all(written.as_bytes()).map_err(failed)
}

/// Restores the terminal before a signal ends the program.
fn signals() -> Result<(), Failed> {
    use tokio::signal::unix::{SignalKind, signal};
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?;
    let wait = move || {
        runtime.block_on(async {
            let kinds = [
                SignalKind::terminate(),
                SignalKind::interrupt(),
                SignalKind::quit(),
                SignalKind::hangup(),
            ];
            let Ok(mut signals) = kinds.map(signal).into_iter().collect::<Result<Vec<_>, _>>()
            else {
                return;
            };
            let numbers = kinds.map(|kind| kind.as_raw_value());
            let (terminate, rest) = signals.split_at_mut(1);
            let (interrupt, rest) = rest.split_at_mut(1);
            let (quit, hangup) = rest.split_at_mut(1);
            let at = loop {
                tokio::select! {
                    _ = terminate[0].recv() => break 0,
                    _ = interrupt[0].recv() => if !runtime::editor::is_open() { break 1 },
                    _ = quit[0].recv() => if !runtime::editor::is_open() { break 2 },
                    _ = hangup[0].recv() => break 3,
                }
            };
            runtime::restore();
            std::process::exit(128 + numbers[at]);
        });
    };
    drop(std::thread::Builder::new().name("signals".to_owned()).spawn(wait).map_err(failed)?);
    Ok(())
}

fn man(dir: Option<&std::path::Path>) -> Result<(), Failed> {
    let command = Args::command();
    if let Some(dir) = dir {
        std::fs::create_dir_all(dir).map_err(failed)?;
        return clap_mangen::generate_to(command, dir).map_err(failed);
    }
    clap_mangen::Man::new(command).render(&mut std::io::stdout()).map_err(failed)
}
