//! The items of the library that programs may rely on. This file does not compile if one of them has moved.

#![expect(unused_imports, deprecated, reason = "the imports are the test")]

use skep::apply::backup::{listed_snapshots as _, stored_state as _, stored_swarm as _};
use skep::apply::serve::{FileSources as _, NEW_SECRET as _, installed as _};
use skep::apply::stack::{
    Contents as _, Deploy as _, Line as _, LogRange as _, Logs as _, Manager as _, Resolve as _,
    Waiting as _, clean as _, deploy as _, image as _, images as _, logs as _, platform as _, remove as _,
    replace as _, restart as _, rollback as _, to_resolve as _, versions as _,
};
use skep::apply::{
    ARCHIVE as _, Account as _, Accounts as _, Ending as _, ExecuteOptions as _, FindRunError as _,
    Journal as _, JournalError as _, LOG as _, NODE_KEY as _, Record as _, Sessions as _, add as _,
    any_failed as _, ask_engine as _, execute as _, fetch_state as _, find as _, former_names as _,
    label_swarm as _, list as _, past_members as _, remove_state_copies as _, state_dir as _,
};
use skep::audit::kernel::{ConfigError as _, judge_file as _, options as _};
use skep::audit::{
    AUDIT_VERSION as _, AuditedNode as _, CHANGES_VERSION as _, CHECKS as _, Change as _, ChangeKind as _,
    Changes as _, Check as _, CheckInput as _, Deep as _, Family as _, NodeChange as _, NodeChanged as _,
    PathMtu as _, Protocol as _, Reach as _, ReadError as _, Report as _, Services as _, Try as _,
    TryResult as _, check as _, examine as _,
};
use skep::backup::folders::{
    VOLUME_LABEL as _, folder_name as _, is_folder as _, is_of_the_host as _, is_remote as _, label_key as _,
    labelled_volume as _, overlap as _, rule_for as _,
};
use skep::backup::places::{
    AGAIN_TIMER as _, CACHE as _, IMAGE_TAG as _, JOBS as _, NEW_SETTINGS as _, NIGHTLY as _, PROGRAM as _,
    SERVICE as _, SETTINGS as _, STATE as _, STATE_FILE as _, STATE_TAG as _, SWARM_FILE as _,
    SWARM_TAG as _, TIMER as _, credentials_file as _, repository_name as _, repository_parts as _,
    state_file as _, volume_tag as _,
};
use skep::backup::volume::{
    Container as _, REPLACED as _, SHARE as _, Volume as _, VolumeKind as _, tied_groups as _,
};
use skep::backup::{
    Entry as _, Installed as _, Job as _, Mode as _, Night as _, Presence as _, Purpose as _, RealCopy as _,
    Settings as _, Snapshot as _, Source as _, State as _, Target as _, Unrepairable as _,
};
use skep::cli::main as _;
use skep::cluster::advertise::{
    Address as _, apart as _, choose as _, current as _, duplicates as _, moved as _,
};
use skep::cluster::backup::{Manifest as _, VERSION as _};
use skep::cluster::health::{Health as _, Missing as _, NodeHealth as _, NodeRef as _};
use skep::cluster::membership::{
    CutOff as _, Membership as _, NodeStanding as _, Other as _, OurSwarm as _, Unknown as _,
    is_manager as _, is_reachable as _, is_ready as _, kept as _, managers as _, ours as _, role as _,
    role_differs as _,
};
use skep::cluster::on_disk::{OnDisk as _, is_certified_manager as _};
use skep::cluster::quorum::{
    MOST_MANAGERS as _, Managers as _, Shift as _, can_lose as _, check_desired as _, check_inventory as _,
    one_more as _, quorum as _, tolerance as _,
};
use skep::cluster::revisions::{FileState as _, Revision as _, Revisions as _};
use skep::cluster::volume_backups::{age as _, failed as _, old as _};
use skep::cluster::volume_labels::{Place as _, VOLUME_LABEL as _, places as _, unfinished as _};
use skep::cluster::waits::{ELECTION as _, HEARTBEATS as _, NOTICE as _, START as _};
use skep::cluster::{
    AVAILABILITY_LABEL as _, BACKUP_LABEL as _, Choices as _, Evidence as _, Finding as _, Holdings as _,
    Host as _, LocalHistory as _, NODE_LABEL as _, Obstacle as _, PORT as _, REVISIONS_LABEL as _,
    SWARM_LABEL as _, Service as _, Severity as _, View as _,
};
use skep::download::{Downloads as _, Mode as _};
use skep::engine::{
    Api as _, Engine as _, Error as _, Init as _, Local as _, OPTIONS_KEPT as _, Plugin as _,
    RootChange as _, Running as _, SOCKET as _, Stream as _, TimeLimits as _, Tokens as _,
    forced_request as _, query as _, take_frame as _,
};
use skep::event::{Command as _, Event as _, NodeSummary as _, Outcome as _, Sink as _, Summary as _};
use skep::facts::clock::Clock as _;
use skep::facts::engine::files::SwarmFiles as _;
use skep::facts::engine::log::LogEnd as _;
use skep::facts::engine::setup::{Command as _, SNAP_DATA as _, SNAP_UNIT as _, Setup as _, Snap as _};
use skep::facts::engine::{
    Cluster as _, DATA_PATH_PORT as _, Engine as _, Running as _, Settings as _, Setup as _, SwarmFiles as _,
    SwarmNode as _, SwarmState as _, SwarmView as _, Trust as _, docker_data_path_port as _,
};
use skep::facts::inspection::access::{Access as _, Account as _, Connection as _, Sshd as _};
use skep::facts::inspection::boot::{Boot as _, FIRST_RUN as _, Names as _, REBOOT as _};
use skep::facts::inspection::engine::{DataDirectory as _, Engine as _, Line as _, Pem as _, is_remote as _};
use skep::facts::inspection::kernel::{BootFile as _, Kernel as _};
use skep::facts::inspection::network::{
    Filter as _, FilterKind as _, Link as _, Manager as _, Network as _, Route as _, Setting as _,
};
use skep::facts::inspection::nfs::bound::Bound as _;
use skep::facts::inspection::nfs::databases::Database as _;
use skep::facts::inspection::nfs::docker::{Failed as _, Volume as _};
use skep::facts::inspection::nfs::kept::Kept as _;
use skep::facts::inspection::nfs::place::{Found as _, InspectedPath as _};
use skep::facts::inspection::nfs::rpc::{Answer as _, PORT as _, Server as _};
use skep::facts::inspection::nfs::{
    ETAB as _, File as _, Nfs as _, SERVED as _, THREADS as _, VERSIONS as _, Wanted as _, declared as _,
    is_nfs as _,
};
use skep::facts::inspection::packages::Packages as _;
use skep::facts::inspection::space_and_memory::{Disk as _, RAM_LOG as _, Room as _, Swap as _};
use skep::facts::inspection::time::{SERVICES as _, Time as _};
use skep::facts::inspection::{
    Access as _, Boot as _, Engine as _, Inspection as _, Kernel as _, Network as _, Nfs as _, Packages as _,
    Room as _, Time as _, Wanted as _,
};
use skep::facts::kernel::{Kernel as _, PLANNED as _, setting as _};
use skep::facts::kernel_options::{MODULES as _, built_without as _, module_of as _};
use skep::facts::network::{Interface as _, read as _};
use skep::facts::own_mounts::{OwnMount as _, OwnMounts as _};
use skep::facts::port_holders::{PortHolders as _, Program as _};
use skep::facts::storage::{Storage as _, read as _};
use skep::facts::surroundings::Surroundings as _;
use skep::facts::system::{System as _, assignments as _};
use skep::facts::unmounted::{Unmounted as _, above as _};
use skep::facts::usage::Usage as _;
use skep::facts::{
    Clock as _, Engine as _, Facts as _, Inspection as _, Interface as _, Kernel as _, OwnMounts as _,
    Storage as _, Support as _, Surroundings as _, SwarmFiles as _, SwarmNode as _, SwarmState as _,
    SwarmView as _, System as _, Unmounted as _, Usage as _,
};
use skep::fleet::aliases::look_up as _;
use skep::fleet::this_computer::recognise as _;
use skep::fleet::{
    Agents as _, Bootstrap as _, Build as _, Channel as _, DenialReason as _, Denied as _, Elevation as _,
    Exit as _, HostSession as _, Input as _, Keep as _, Keyring as _, Listening as _, Local as _,
    Locked as _, LogIn as _, Mark as _, NoSession as _, Options as _, Output as _, PLACES as _,
    Passwords as _, Privilege as _, Refusal as _, Relay as _, Remote as _, SessionError as _, Status as _,
    Survey as _, UnfitFolder as _, busy as _, connect_each as _, log_in as _,
};
use skep::host::dpkg::Status as _;
use skep::host::engine_data::DEFAULT_DATA_ROOT as _;
use skep::host::mounts::{MountInfo as _, Row as _, rows as _};
use skep::host::{
    Command as _, CommandOutput as _, Detour as _, Fault as _, Host as _, Order as _, Support as _,
    forbid_core_dumps as _, hex as _, locked as _, unix_ms as _,
};
use skep::inventory::backup::{
    Backup as _, BackupKeys as _, BackupTarget as _, FurtherTarget as _, Keep as _, Secrets as _,
    TargetKeys as _, Targets as _, UnreadSecret as _, VolumeRule as _,
};
use skep::inventory::boot::{Boot as _, BootKeys as _, RebootPolicy as _};
use skep::inventory::diagnostic::{
    Diagnostic as _, Diagnostics as _, Located as _, Location as _, Severity as _,
};
use skep::inventory::edit::{
    EditError as _, NewNode as _, add_node as _, free_name as _, remove_node as _, set_host as _,
    set_role as _,
};
use skep::inventory::external_shares::OtherServer as _;
use skep::inventory::file::{
    Defaults as _, Download as _, Engine as _, File as _, Files as _, FirstLogin as _, Hook as _, Mount as _,
    NodeKeys as _, Plugin as _, Proxy as _, Repository as _, Share as _, Stack as _, Swarm as _,
};
use skep::inventory::import::{
    Format as _, Imported as _, UnknownFormat as _, import as _, import_text as _, refuse_other_tools as _,
};
use skep::inventory::model::{
    Authorities as _, Boot as _, Connection as _, Engine as _, EngineSource as _, FirstLogin as _, Hook as _,
    HookPhase as _, HookPlace as _, Inventory as _, Jump as _, LocalFile as _, Login as _, Node as _,
    NodeName as _, OwnTemplate as _, Owner as _, Placed as _, Plugin as _, PluginKind as _, Position as _,
    Proxy as _, RebootPolicy as _, Repository as _, RepositoryKey as _, Role as _, Share as _,
    ShareMount as _, Stack as _, Sudo as _, Swarm as _, Templates as _, When as _,
};
use skep::inventory::notify::{
    Address as _, AddressKey as _, AddressSource as _, MESSAGES_PER_DAY as _, Notify as _,
    NotifySettings as _, Service as _, ShellCommand as _, Target as _, TargetKey as _, TargetKeys as _,
    Unresolved as _,
};
use skep::inventory::plugins::{Download as _, Plugin as _, PluginKind as _};
use skep::inventory::scaffold::{ScaffoldError as _, scaffold as _};
use skep::inventory::schema::schema as _;
use skep::inventory::secret::{Secret as _, SecretError as _, SecretSource as _};
use skep::inventory::serve::{
    GitAddress as _, GitRepository as _, ImageRule as _, PAGE_PORT as _, PORT as _, PageForm as _,
    PageKeys as _, PagePolicy as _, PageProxyKeys as _, RepositoryKeys as _, Serve as _, ServeKeys as _,
    ServePolicy as _, names_service as _,
};
use skep::inventory::show::{show as _, some_nodes as _};
use skep::inventory::yaml::{Comment as _, Mark as _, Pair as _, Value as _, Yaml as _};
use skep::inventory::{
    DEFAULT_PATH as _, Diagnostic as _, Diagnostics as _, Entries as _, HostArg as _, HostArgError as _,
    Inventory as _, Loaded as _, Located as _, Location as _, SecretError as _, SecretSource as _,
    Severity as _, Spot as _, Surroundings as _, TEMPLATE_SUFFIX as _, attach as _, elsewhere as _,
    load as _, load_alone as _, nearest as _, read as _, write_atomically as _,
};
use skep::lab::{
    Arch as _, Lab as _, LabError as _, LabUser as _, NodeStatus as _, Package as _, Progress as _,
    Spec as _, down as _, find as _, install as _, list as _, missing as _, missing_for as _,
    unavailable as _, up as _,
};
use skep::notify::{Delivery as _, Notifier as _};
use skep::plan::backup::{BackupAction as _, Chosen as _, has_target as _, removal as _};
use skep::plan::desire::{downloads as _, keys as _};
use skep::plan::placed::{archive as _, check as _, on_nodes as _};
use skep::plan::serve::{
    AGENT as _, Content as _, GENERATED as _, HOST_KEYS as _, Installed as _, KnownNode as _,
    LOGIN_NOTE as _, NEW_FOLDER as _, NODES_FILE as _, NOTIFY_FILE as _, PAGE_PASSWORD as _,
    PAGE_PROXY_SECRET as _, PLACES as _, RUNTIME_FOLDER as _, Rights as _, SETTINGS_FOLDER as _,
    SETTINGS_VERSION as _, STATE_FOLDER as _, ServeAction as _, ServeInput as _, Settings as _, UNIT as _,
    WantedFile as _, WantedFiles as _, files_key as _, git_server as _, host_sums as _, is_on as _,
    login_stays as _, look_command as _, needs_agents as _, plan as _, ports as _, problem as _,
    unit_text as _, watches as _, with_places as _,
};
use skep::plan::shutdown::{shutdown as _, start as _};
use skep::plan::swarm::interruption::{drained as _, warnings as _};
use skep::plan::swarm::removal::{availability as _, removal as _};
use skep::plan::swarm::rescue::{backup as _, recover as _, restore as _};
use skep::plan::swarm::secrets::{lock as _, new_root as _, new_tokens as _, new_unlock_key as _};
use skep::plan::swarm::steps::{SwarmPlan as _, steps as _};
use skep::plan::swarm::{SwarmAction as _, SwarmReceipt as _};
use skep::plan::templates::{TEMPLATES as _, Template as _, TemplateError as _, check as _};
use skep::plan::undo::{PastAction as _, PastRun as _, PastStep as _, make as _};
use skep::plan::upgrade::offers::{Offers as _, Update as _, script as _};
use skep::plan::upgrade::{Scope as _, UpgradeFacts as _, upgrade as _};
use skep::plan::volumes::{OldVolume as _, VolumeAction as _, plugins as _, recreate as _, rights as _};
use skep::plan::{
    Action as _, CONTROLLER as _, CopiedMembership as _, Exclusion as _, FirstLogin as _, Origin as _,
    Phase as _, PhaseName as _, Plan as _, Repair as _, Step as _, Turn as _, Turns as _, VERSION as _,
    first_logins as _, make as _, passwords_owed as _, reboots_due as _, repairs as _,
};
use skep::report::live_page::{
    Content as _, Login as _, Section as _, log_line as _, log_text as _, policy as _,
};
use skep::report::{
    Activity as _, Cell as _, Level as _, Overview as _, Printer as _, Reporter as _, STATUS_VERSION as _,
    Status as _, Surface as _, Symbols as _, Table as _, Tone as _, Verbosity as _, audit_page as _,
    error as _, explanation as _, explanations as _, fault as _, finding as _, reporter as _, retelling as _,
    status as _,
};
use skep::resource::account::{Account as _, Change as _, Desired as _, Observed as _};
use skep::resource::basics::{Basics as _, Change as _, Desired as _, Observed as _};
use skep::resource::boot::outlook::{BootAction as _, outlook as _};
use skep::resource::boot::switch::{DISABLE as _, arguments as _, disables as _, in_force as _};
use skep::resource::boot::{
    Boot as _, BootAction as _, BootSettings as _, Change as _, Desired as _, Edit as _, Key as _,
    Loader as _, Observed as _, SWITCHED as _, controllers_named as _,
};
use skep::resource::clock::{Change as _, Clock as _, Moment as _};
use skep::resource::containerd_root::{Change as _, ContainerdRoot as _, NAME as _, Observed as _};
use skep::resource::daemon::relocation::{OLD as _, Relocation as _};
use skep::resource::daemon::swarm::{FEATURE_SINCE as _, needs_feature as _, refuses_nftables as _};
use skep::resource::daemon::{
    Change as _, Daemon as _, Desired as _, FILE as _, Observed as _, Relocation as _,
};
use skep::resource::devices::{Change as _, Devices as _, Observed as _};
use skep::resource::directory::{
    Attributes as _, Change as _, Desired as _, Directory as _, Observed as _, Present as _,
};
use skep::resource::disk::probe::{Block as _, Found as _, LSBLK as _};
use skep::resource::disk::{Change as _, Desired as _, Disk as _, Key as _, Observed as _, UsersMount as _};
use skep::resource::dropin::{Change as _, Desired as _, Dropin as _, Key as _, Observed as _};
use skep::resource::exports::options::{
    Effective as _, Value as _, clash as _, effective as _, is_nfs4_root as _, is_on as _, value_of as _,
    words as _,
};
use skep::resource::exports::served::{missing as _, same_client as _};
use skep::resource::exports::{
    Change as _, Desired as _, ExportEntry as _, Exports as _, FILE as _, Flaw as _, FlawKind as _,
    Located as _, Observed as _, Parsed as _, check_others as _, parse as _,
};
use skep::resource::file::{
    Change as _, Desired as _, File as _, FileState as _, Observed as _, sha256 as _,
};
use skep::resource::hold::{Change as _, Desired as _, Hold as _, Observed as _};
use skep::resource::hook::{
    Change as _, Hook as _, Id as _, Note as _, Observed as _, Receipt as _, run as _, run_to_success as _,
};
use skep::resource::iptables::{
    Backend as _, Change as _, Desired as _, Iptables as _, Observed as _, Program as _,
};
use skep::resource::member::{Change as _, Key as _, Member as _, Observed as _};
use skep::resource::module::{Change as _, Desired as _, Module as _, Observed as _, State as _};
use skep::resource::mount::{
    Action as _, Change as _, Desired as _, Mount as _, Observed as _, Receipt as _, is_source as _,
    setting as _, unit_name as _,
};
use skep::resource::networkd::{Change as _, FILE as _, Networkd as _, Observed as _};
use skep::resource::own_unit::{
    Change as _, Desired as _, Files as _, Observed as _, OwnUnit as _, folder as _, unit_file as _,
};
use skep::resource::packages::reach::Unreachable as _;
use skep::resource::packages::version::{fits as _, is_older as _, plain as _};
use skep::resource::packages::{
    Asked as _, Change as _, Desired as _, Need as _, Observed as _, Packages as _, Receipt as _,
};
use skep::resource::reboot::{Desired as _, Observed as _, Reboot as _};
use skep::resource::repository::sources::{Source as _, SourceEntry as _};
use skep::resource::repository::{
    Change as _, Desired as _, Key as _, KeyAfter as _, KeyChange as _, KeySource as _, Observed as _,
    Receipt as _, Repository as _, armored as _, key_file as _,
};
use skep::resource::sshd::{Change as _, Desired as _, Observed as _, Sshd as _};
use skep::resource::sysctl::{Change as _, Desired as _, Observed as _, Sysctl as _, Value as _};
use skep::resource::tree::{
    Asked as _, Change as _, Desired as _, Entries as _, Observed as _, Receipt as _, Tree as _,
    TreeItem as _, WHOLE as _, below as _, in_source as _, places as _,
};
use skep::resource::unit::{Change as _, Desired as _, Observed as _, Unit as _, masked as _};
use skep::resource::wizard::{Change as _, MARKER as _, Observed as _, Wizard as _, preset_password as _};
use skep::resource::{
    Description as _, Effect as _, Kind as _, Problem as _, Progress as _, Remainder as _, TextChange as _,
};
use skep::rules::InspectedHost as _;
use skep::scan::{
    Found as _, InventoryMatch as _, RangeError as _, addresses as _, by_mac as _, identify_nodes as _,
    own as _, parse as _, scan as _,
};
use skep::ssh::dialogue::{Asked as _, Dialogue as _};
use skep::ssh::scan::{
    Found as _, InventoryMatch as _, RangeError as _, addresses as _, by_mac as _, identify_nodes as _,
    own as _, parse as _, scan as _,
};
use skep::ssh::{
    AskHostKey as _, AskSecret as _, Attempt as _, ConnectError as _, ConnectFailure as _,
    CurrentAddress as _, Exec as _, ExecError as _, Exit as _, ExitStatus as _, Find as _, Given as _,
    HostKey as _, HostPreview as _, Identities as _, Jumps as _, KnownHosts as _, KnownHostsError as _,
    NewHostKeys as _, OnRetry as _, Options as _, Output as _, PasswordStanding as _, PinLater as _,
    Question as _, Route as _, Session as _, ShellInput as _, ShellOutput as _, SshConfig as _, Stdin as _,
    Stdout as _, Target as _, UnknownKey as _, Unreachable as _, WhichAgent as _, connect as _, glimpse as _,
    replace_host_keys as _,
};
use skep::stack::addresses::{of as _, of_node as _};
use skep::stack::compare::{COMMIT as _, Change as _, Difference as _, RESUMED as _, compare_services as _};
use skep::stack::config::config as _;
use skep::stack::content::read as _;
use skep::stack::converge::{Sent as _, ServiceWatcher as _, State as _};
use skep::stack::convert::{
    Content as _, FileObject as _, IMAGE as _, NAMESPACE as _, Network as _, Service as _, Stack as _,
    convert as _,
};
use skep::stack::health::{Condition as _, ServiceHealth as _};
use skep::stack::hosts::{HostAnswer as _, Question as _, findings as _, questions as _};
use skep::stack::image::{HUB as _, Image as _, without_digest as _};
use skep::stack::image_needs::{Need as _, needs as _};
use skep::stack::image_store::{Store as _, Stored as _, USE_CONTAINERD as _};
use skep::stack::kept_plugins::{InstalledPlugins as _, missing as _};
use skep::stack::listeners::{Listener as _, SCRIPT as _, read as _};
use skep::stack::load::{Project as _, Request as _, load as _};
use skep::stack::local_files::{advice as _, local_volumes as _, moves_between as _, written_paths as _};
use skep::stack::login::{Logins as _, basic as _};
use skep::stack::pins::{NewLabel as _, add as _, constraint as _, of as _, place as _, without as _};
use skep::stack::placed::bind_placed as _;
use skep::stack::placement::{eligible as _, why_none as _};
use skep::stack::plan::{
    Folder as _, ImageSource as _, Images as _, NewFile as _, NewImage as _, Observed as _, Options as _,
    Planned as _, Resolved as _, ServiceAction as _, ServiceChange as _, ServicePlan as _, StackPlan as _,
    Version as _, Versions as _, network_names as _, of_stack as _, plan as _,
};
use skep::stack::plugins::{Plugin as _, SCRIPT as _, missing as _, programs as _};
use skep::stack::program::{
    INSTALL as _, Installation as _, path as _, script as _, split_login as _, state as _, units as _,
};
use skep::stack::pushed::{Pushed as _, all as _, find as _};
use skep::stack::share_users::{TwoUsers as _, two_users as _, warnings as _};
use skep::stack::source::{Source as _, Sources as _};
use skep::stack::spread::{Counts as _, Uneven as _, uneven as _};
use skep::stack::tasks::{
    cause as _, duration as _, has_ended as _, hint as _, inventory_name as _, is_down as _, is_global as _,
    is_job as _, name as _, node_name as _, should_run as _, state as _, takes_tasks as _, task_name as _,
    text as _, time as _,
};
use skep::stack::trial::{
    Volume as _, VolumeTrouble as _, faults as _, is_same as _, script as _, volumes as _,
};
use skep::stack::troubles::Troubles as _;
use skep::stack::volumes::{folder as _, prepare as _};
use skep::volumes::copy::plan as _;
use skep::volumes::first_label::{Holders as _, choose as _};
use skep::volumes::left_behind::{Departure as _, warnings as _};
use skep::volumes::listing::{Row as _, RowState as _, rows as _};
use skep::volumes::moves::{Move as _, give_up as _, plan as _};
use skep::volumes::restore::{Restore as _, Route as _, plan as _, routes as _};
use skep::volumes::restored::plan as _;
use skep::volumes::snapshots::{Listed as _, Moment as _, pick as _};
use skep::volumes::{Catalog as _, Start as _, StartWatch as _};
use skep::watch::details::{
    DatedProblem as _, Deployment as _, LogLine as _, NodeDetails as _, Point as _, ServiceDetails as _,
    TaskDetails as _, Watcher as _, WatcherNote as _,
};
use skep::watch::usage::{Disk as _, NodeUsage as _, Portion as _};
use skep::watch::{Busy as _, Look as _, Problem as _, ProblemKind as _, Subject as _};
use skep::web::{Access as _, Feed as _, LogRequest as _, Token as _, TrustedProxy as _, serve as _};
use skep::wire::exercise::{Exercise as _, Exercised as _, Step as _};
use skep::wire::frame::{MAX as _, decode as _, encode as _, length as _, read as _, write as _};
use skep::wire::reach::{
    Connection as _, Datagram as _, Heard as _, Knock as _, Leads as _, Packets as _, Peer as _, Probe as _,
    Sent as _,
};
use skep::wire::{
    Answer as _, Body as _, Claim as _, Holder as _, LockOwner as _, Outcome as _, PROTOCOL as _, Reply as _,
    Request as _, SILENCE_S as _, hello as _, parse_hello as _,
};
