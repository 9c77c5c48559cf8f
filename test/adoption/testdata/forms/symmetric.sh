# AES and HMAC keys. The cluster refuses a second import into a key unless the material is the same.
openssl rand -out aes 32
hex=$(od -An -v -tx1 aes | tr -d ' \n')
expect 0 ^Imported kmsd key import aes aes
expect 0 ^Imported kmsd key import aes - <<<"$hex"
openssl base64 -in aes | as_windows | expect 0 ^Imported kmsd key import aes -
openssl enc -aes-256-cbc -K "$hex" -iv "${hex:32}" -P | expect 0 ^Imported kmsd key import aes -
openssl rand -hex 16 | expect 2 AES-128 kmsd key import refused -
openssl rand -base64 24 | expect 2 AES-192 kmsd key import refused -
expect 2 'only for HMAC' kmsd key import refused aes --trim-newline

# has_mac NAME TEXT checks that a key is this text.
has_mac() {
	aws kms generate-mac --key-id "alias/$1" --mac-algorithm HMAC_SHA_256 --message fileb://data --query Mac --output text |
		cmp - <(openssl dgst -sha256 -hmac "$2" -binary data | base64) || fail "$1 has another MAC"
}

openssl rand -hex 24 >text
expect 2 'final newline' kmsd key import whole text --type hmac
expect 0 ^Imported kmsd key import whole text --type hmac --exact
has_mac whole "$(<text)"$'\n'
expect 0 ^Imported kmsd key import trimmed text --type hmac --trim-newline
has_mac trimmed "$(<text)"
printf %s "$(<text)" | expect 0 ^Imported kmsd key import trimmed - --type hmac
as_windows <text | expect 0 ^Imported kmsd key import trimmed - --type hmac --trim-newline

openssl rand -hex 64 >long
expect 2 'pass --trim-newline' kmsd key import long long --type hmac
expect 0 ^Imported kmsd key import long long --type hmac --trim-newline
openssl rand 16 | expect 2 '16 bytes' kmsd key import refused - --type hmac

printf '\377\n' >>aes
expect 0 ^Imported kmsd key import binary aes --type hmac
expect 2 'leave out --trim-newline' kmsd key import refused aes --type hmac --trim-newline
