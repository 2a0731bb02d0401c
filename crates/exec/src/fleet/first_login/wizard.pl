# Prints `works` while Armbian's wizard for the first login, or the owner's script after it, is at work. Otherwise ends
# the wizard for good, and closes the consoles. Needs root's rights. With `keep`, it only copies the presets.
use strict;
use warnings;

my $wizard = "/usr/lib/armbian/armbian-firstlogin";
my $marker = "/root/.not_logged_in_yet";
my $script = "/root/provisioning.sh";
my $own = "/var/lib/skep";
my $unit = "skep-provisioning.service";

sub text { open(my $file, "<", $_[0]) or return ""; local $/; return <$file> // "" }
sub pause { select(undef, undef, undef, $_[0]) }
sub works { print "works\n"; exit }
sub pids { map { m{(\d+)$} } glob("/proc/[0-9]*") }

# The fields of proc_pid_stat(5) from the third on.
sub fields { split " ", text("/proc/$_[0]/stat") =~ s/.*\)//sr }

# The wizards of all consoles and logins, with everything that they have started.
sub processes {
    my %parent = map { $_ => (fields($_))[1] // 0 } pids();
    my %found = map { $_ => 1 } grep { text("/proc/$_/cmdline") =~ /^[^\0]*sh\0\Q$wizard\E\0/ } keys %parent;
    while (my @more = grep { !$found{$_} && $found{$parent{$_}} } keys %parent) { $found{$_} = 1 for @more }
    return sort keys %found;
}

# What a process waits for without a time limit: "terminal", "process" or "" for anything else. 32-bit programs have other
# numbers for their system calls.
sub waits_for {
    my ($pid) = @_;
    my ($call, @arguments) = split " ", text("/proc/$pid/syscall");
    open(my $program, "<", "/proc/$pid/exe") or return "";
    read($program, my $head, 20) == 20 && @arguments > 5 or return "";
    my %calls = (
        62 => {0 => "read", 23 => "select", 270 => "select", 61 => "wait"},    # x86_64
        183 => {63 => "read", 72 => "select", 260 => "wait"},                  # aarch64
        40 => {3 => "read", 142 => "select", 335 => "select", 413 => "select", 114 => "wait"},    # ARM
    );
    my $name = $calls{unpack("x18 v", $head)}{$call} // "";
    return "process" if $name eq "wait";
    return "" unless $name eq "read" || ($name eq "select" && $arguments[0] eq "0x1" && $arguments[4] eq "0x0");
    my $file = readlink("/proc/$pid/fd/" . ($name eq "read" ? hex $arguments[0] : 0)) // "";
    return $file =~ m{^/dev/(tty|pts/|console|hvc)} ? "terminal" : $file =~ /^pipe:/ ? "process" : "";
}

# Whether the wizards stand at a question: one process reads a terminal, the others wait for it, and none has run in several
# looks. Between two short commands, a shell also sleeps without a child.
sub asks {
    my $first;
    for (1 .. 5) {
        my @pids = processes();
        my %waits = map { waits_for($_) => 1 } @pids;
        my $now = join " ", map { $_, text("/proc/$_/status") =~ /ctxt_switches:\s*(\d+)/g } @pids;
        return 0 if $waits{""} || !$waits{terminal} || ($first //= $now) ne $now;
        pause(0.4);
    }
    return 1;
}

sub has_presets { text($_[0]) =~ /^[^#\n]*PRESET_(ROOT_PASSWORD|USER_NAME|CONFIGURATION)=["']?[^"'\s]/m }
sub autologins { grep { text($_) =~ /^\s*ExecStart.*autologin/m } glob('/etc/systemd/system/{*getty,kmsconvt}@*.service.d/*.conf') }
sub is_called { text("/proc/$_[0]/comm") eq "$_[1]\n" }
sub root_is_logged_in { grep { is_called((fields($_))[1] // 0, "login") && text("/proc/$_/status") =~ /^Uid:\t0\t/m } pids() }
sub seconds_since_boot { (split " ", text("/proc/uptime"))[0] - (fields(1))[19] / 100 }

exit unless -e $wizard || -e $marker;
umask 077;
mkdir $own;
# The marker goes, and skep has to know the passwords that were in force.
if (has_presets($marker) && text($marker) ne text("$own/presets")) {
    system("cp $marker $own/presets.new && sync -d $own/presets.new && mv $own/presets.new $own/presets");
}
exit if @ARGV;
works() if `systemctl is-active $unit` =~ /^activ/;
# Consoles log root in soon after the boot, and this starts the wizard.
works() if processes() ? !asks() : -e $wizard && has_presets($marker) && autologins() && seconds_since_boot() < 120;

my @asking = processes();
works() if @asking && !grep { waits_for($_) eq "terminal" } @asking;
my $asks_for_zone = grep { is_called($_, "tzselect") } @asking;
system("systemctl", "daemon-reload") if unlink autologins();
kill "HUP", @asking;
for (1 .. 50) { pause(0.1) if grep { (fields($_))[0] } @asking }
my %asking = map { $_ => 1 } @asking;
kill "KILL", grep { $asking{$_} } processes();
# Somebody has logged in meanwhile.
works() if processes();

# A wizard that has come as far as the owner's script removes its marker when it ends. Older ones remove it earlier.
my $is_unfinished = -e $marker || $asks_for_zone;
if ($is_unfinished) {
    open(my $note, ">", "$own/wizard-skipped") or die "$own: $!\n";
    unlink $marker;
}
# If skep itself runs on this host, a console may be its own. The plan then lists the open ones.
if (($is_unfinished || root_is_logged_in()) && !grep { is_called($_, "skep") } pids()) {
    system("systemctl", "try-restart", '*getty@*.service', 'kmsconvt@*.service');
}
if ($is_unfinished && -f $script && has_presets("$own/presets")) {
    my @service = ("--quiet", "--collect", "--unit=$unit", "--uid=root", "--working-directory=/root", "-pKillMode=process");
    system("systemd-run", @service, "bash", "-c", ". $own/presets 2>/dev/null; . $script") == 0 or die "$script does not start\n";
    works();
}
