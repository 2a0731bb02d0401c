# Gives the image's user another password if a known one opens the account, and remembers on the host that this is done.
# Does the same for the accounts of other images, and for those that Armbian's presets name. Known are the passwords in
# the input and in the presets.
# The input follows the program, one value a line: the image's user, the file that remembers, the new password (empty:
# none), a user to leave alone, skep's account (empty: none), the password for the other accounts, the published
# logins as words `USER:PASSWORD`, the three old passwords.
use strict;
use warnings;

$ENV{PATH} .= ":/usr/sbin:/sbin";
umask 077;
chomp(my ($user, $note, $new, $needed, $account, $others_new, $published, @old) = <DATA>);
# If the input was cut short, the comparison would prove nothing.
die "the old passwords did not arrive whole\n" if @old != 3;
die "only root sees passwords\n" if $>;

# The presets are in Armbian's marker file, and in the copy that skep made of it before the wizard removed it. They are
# shell code, which is read here and not run.
my ($marker, $own, $begun) = ("/root/.not_logged_in_yet", "/var/lib/skep", "/run/skep-first-login");
my $kept = "$own/presets";
my %others;
for my $file ($marker, $kept) {
    open(my $presets, "<", $file) or next;
    while (<$presets>) {
        my ($name, $value) = /^\s*(?:export\s+)?PRESET_(\w+)=(.*?)\s*$/ or next;
        if ($value =~ /^'([^']*)'/) {
            $value = $1;
        } elsif ($value =~ /^"((?:[^"\\]|\\.)*)"/) {
            ($value = $1) =~ s/\\([\$`"\\])/$1/g;
        } else {
            ($value) = $value =~ /^((?:[^\s;&|\\]|\\.)*)/;
            $value =~ s/\\(.)/$1/g;
        }
        next if $value eq "";
        push @old, $value if $name =~ /^(ROOT|USER)_PASSWORD$/;
        # The wizard makes the user's name of these characters.
        ($value = lc $value) =~ tr/a-z0-9//cd;
        $others{$value} = 1 if $name eq "USER_NAME";
        $others{root} = 1;
    }
}
my $has_presets = %others;
# Armbian's wizard gives its user this group. It may have ended, and removed the presets, before skep came.
my @admins = grep { $_ ne $user } -e "/etc/armbian-release" ? split(" ", (getgrnam("sudo"))[3] // "") : ();
$others{$_} = 1 for @admins;
my %published;
for (split " ", $published) {
    my ($name, $password) = split /:/;
    push @{$published{$name}}, $password;
}
$others{$_} = 1 for grep { has_one_of($_, @{$published{$_}}) } keys %published;
delete @others{$user, $needed};
# The wizard may still be at work.
my $is_early = $note eq $begun;
%others = () if $is_early;

sub write_file {
    open(my $file, ">", $_[0]) or die "$_[0]: $!\n";
    print $file $_[1];
    close($file) or die "$_[0]: $!\n";
}

mkdir $own;
# With the marker, the next login would set the passwords of the presets again.
if (!$is_early && -e $marker) {
    write_file("$own/wizard-skipped", "");
    system("mv", $marker, $kept) == 0 or die "$marker cannot be removed\n";
}

# Only root sees the hash of /etc/shadow.
sub hash_of { (getpwnam($_[0]))[1] // "*" }

sub has_one_of {
    my $hash = hash_of(shift);
    return scalar grep { my $crypted = crypt($_, $hash); defined $crypted && $crypted eq $hash } @_;
}

# Whether a known password opens the account, or none is needed.
sub opens { hash_of($_[0]) eq "" || has_one_of($_[0], @old, @{$published{$_[0]} // []}) }

my $opened = opens($user);
my %changes = map { $_ => $others_new } grep { opens($_) } keys %others;
$changes{$user} = $new if $opened && $new ne "";
# If a person has chosen root's password, the others do not come from presets either.
write_file("$own/root-was-open", "") if $opened && $user eq "root";
if (%changes) {
    open(my $chpasswd, "|-", "chpasswd") or die "chpasswd: $!\n";
    print $chpasswd "$_:$changes{$_}\n" for sort keys %changes;
    close($chpasswd) or die "chpasswd ended with $?\n";
}
# Plans and audits name the other accounts that may have the password of a preset, until it changes. A person may have
# chosen it, so only a step of the plan replaces it. That step gives them the password that root has just got.
if (!$is_early) {
    my @unsure = grep { !$changes{$_} && (opens($_) || (!$has_presets && -e "$own/root-was-open" && $_ ne $needed)) } @admins;
    my @lines = map { "$_:" . hash_of($_) . ":\n" } grep { hash_of($_) =~ /^\$/ } @unsure;
    if ($user eq "root" && -e "$own/root-was-open") {
        write_file("$own/replacement-$_", "$_:" . hash_of("root") . "\n") for grep { $_ ne $needed } map { /^([^:]+)/ } @lines;
    }
    write_file("$own/preset-users", join "", @lines) if @lines;
}
# As a member of this group, skep's account would need its random password. The plan gives it a rule instead.
if ($account ne "" && $account ne $user && $changes{$account}) {
    system("sh", "-c", 'gpasswd -d "$1" sudo >/dev/null 2>&1', "sh", $account);
}
if ($opened && $new eq "") {
    print "kept\n";
    exit;
}
(my $folder = $note) =~ s{/[^/]+$}{};
mkdir $folder;
# The passwords are on the disc before anything says so.
system("sync");
write_file($note, "");
unlink $kept, $begun, "$own/root-was-open" unless $is_early;
system("sync");
print $opened ? "replaced\n" : "another\n";
__END__
