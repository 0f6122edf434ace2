#!/bin/sh
# Writes the stores of this directory with OpenSSL 3 and keytool. Their keys protect nothing.
set -eu
out=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"

cert() { name=$1; shift; openssl req -x509 -days 36500 -nodes -subj "/CN=$name" -keyout "$name.key" -out "$name.crt" "$@" 2>/dev/null; }
ec="-newkey ec -pkeyopt ec_paramgen_curve:P-256"
cert root $ec
cert middle $ec -CA root.crt -CAkey root.key
cert node $ec -CA middle.crt -CAkey middle.key
cert rsa -newkey rsa:2048
cert ed25519 -newkey ed25519
cat middle.crt root.crt >issuers

pem() { file=$1; shift; { openssl "$@" -in node.key; cat node.crt issuers; } >"$file"; }
cat root.crt node.key node.crt middle.crt >unordered.pem
pem sec1.pem pkey -traditional
pem traditional-aes.pem pkey -traditional -aes256 -passout pass:key-secret
pem pbes1.pem pkcs8 -topk8 -v1 PBE-SHA1-3DES -passout pass:key-secret
pem pbes2.pem pkcs8 -topk8 -passout pass:key-secret
pem pbes2-des3.pem pkcs8 -topk8 -v2 des3 -v2prf hmacWithSHA1 -passout pass:key-secret
pem md5.pem pkcs8 -topk8 -v1 PBE-MD5-DES -provider legacy -provider default -passout pass:key-secret
pem scrypt.pem pkcs8 -topk8 -scrypt -passout pass:key-secret
{ openssl pkey -traditional -in rsa.key; cat rsa.crt; } >pkcs1.pem
cat ed25519.key ed25519.crt >ed25519.pem
cat root.key node.crt >mismatch.pem

p12() { openssl pkcs12 -export -passout pass:store-secret "$@"; }
p12 -inkey node.key -in node.crt -certfile issuers -name node -out openssl.p12
p12 -inkey node.key -in node.crt -certfile issuers -legacy -out legacy.p12
p12 -inkey node.key -in node.crt -certfile issuers -nomac -out nomac.p12
p12 -inkey node.key -in node.crt -certfile issuers -macalg sha384 -out sha384.p12
p12 -inkey node.key -in node.crt -certfile issuers -keypbe des-ede3-cbc -certpbe des-ede3-cbc -out des3.p12
p12 -nokeys -in issuers -out nokeys.p12
printf '%s\n' store-secret store-secret key-secret key-secret |
	setsid --wait openssl pkcs12 -export -twopass -certpbe NONE -iter 1 -inkey node.key -in node.crt -certfile issuers -out two-passwords.p12

copy() { keytool -importkeystore -srckeystore openssl.p12 -srcstorepass store-secret -srcalias node -deststorepass store-secret "$@" 2>/dev/null; }
trust() { keytool -importcert -noprompt -alias root -file root.crt -storepass store-secret "$@" 2>/dev/null; }
copy -destkeystore keytool.jks -deststoretype JKS -destkeypass key-secret
trust -keystore keytool.jks
copy -destkeystore keytool.p12
trust -keystore keytool.p12
cp keytool.p12 two-keys.p12
copy -destkeystore two-keys.p12 -destalias second
trust -keystore trust.jks -storetype JKS
trust -keystore trust.p12
cp ./*.pem ./*.p12 ./*.jks "$out"
