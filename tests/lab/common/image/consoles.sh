# shellcheck shell=sh
# console@N is a pseudo-terminal with a getty. Its text goes to /run/console-N, and it reads the keys in /run/keys-N.
set -e
cat >/usr/local/sbin/console <<'END'
#!/usr/bin/perl
use POSIX "mkfifo";
$| = 1;
open(my $master, "+<", "/dev/ptmx") or die "ptmx: $!";
my $number = pack("i", 0);
ioctl($master, 0x40045431, $number) or die "unlock: $!";
ioctl($master, 0x80045430, $number) or die "number: $!";
mkfifo("/run/keys-$ARGV[0]", 0600);
unless (fork) {
    open(my $keys, "+<", "/run/keys-$ARGV[0]") or die "keys: $!";
    while (sysread($keys, my $text, 4096)) { syswrite($master, $text) }
}
system("systemctl", "start", "--no-block", "serial-getty\@pts-" . unpack("i", $number));
# A read fails while no program has the console open.
while (1) {
    if (sysread($master, my $text, 4096)) { print $text } else { select(undef, undef, undef, 0.1) }
}
END
chmod 755 /usr/local/sbin/console
printf '[Service]\nExecStart=/usr/local/sbin/console %%i\nStandardOutput=file:/run/console-%%i\n' >/etc/systemd/system/console@.service
# One console is slower. Two wizards of Armbian 26.08 that start at the same moment kill each other.
echo 'mkdir /run/first-console 2>/dev/null || sleep 2' >/etc/profile.d/00-slow-console.sh
# systemd knows no device for a pseudo-terminal, and would wait for it.
sed 's/dev-%i.device//' /lib/systemd/system/serial-getty@.service >/etc/systemd/system/serial-getty@.service
