# Makes this the only key of `skep serve` with which root may log in. Without a key, there is none afterwards.
set -eu
key=@KEY@
umask 077
mkdir -p ~root/.ssh
file=$(readlink -f ~root/.ssh/authorized_keys)
touch "$file"
cp -p "$file" "$file.skep"
{
    grep -av '^restrict .* skep-serve$' "$file" || [ $? = 1 ]
    [ -z "$key" ] || echo "restrict $key"
} >"$file.skep"
sync "$file.skep"
mv "$file.skep" "$file"
