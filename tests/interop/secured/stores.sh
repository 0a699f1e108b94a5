#!/bin/bash
# Fills the working directory with certificates and stores, as Kafka's users make them. $1 is their password.
set -euo pipefail
P=$1

authority() { openssl req -x509 -newkey rsa:2048 -nodes -keyout "$1.key" -out "$1.pem" -subj "/CN=$1" -days 9; }

# issue NAME SUBJECT CA [EXTENSIONS]: without extensions, OpenSSL before 3.2 makes X.509 version 1.
issue() {
    local options=(-x509v1)
    [[ $(openssl x509 -help 2>&1) = *x509v1* ]] || options=()
    openssl req -newkey rsa:2048 -nodes -keyout "$1.key" -subj "$2" -out "$1.csr"
    if [ $# = 4 ]; then
        echo "$4" >extensions
        options=(-extfile extensions)
    fi
    openssl x509 -req -in "$1.csr" -CA "$3.pem" -CAkey "$3.key" -days 9 -out "$1.pem" "${options[@]}"
}

pkcs12() { openssl pkcs12 -export -in "$1.pem" -inkey "$1.key" -certfile ca.pem -name it -passout "pass:$P" "${@:2}"; }
convert() { keytool -importkeystore -srckeystore broker.p12 -srcstorepass "$P" -srcalias it -deststorepass "$P" "$@"; }
trust() { keytool -importcert -noprompt -storepass "$P" "$@"; }

authority ca
authority other-ca
issue broker /CN=broker ca subjectAltName=DNS:localhost
issue old-broker /CN=old-broker ca
issue alice '/C=US/O=Example, Inc./CN=alice' ca basicConstraints=CA:FALSE
issue old-bob /CN=bob ca
issue boss /O=walrus-admins/CN=boss ca basicConstraints=CA:FALSE
issue stranger /CN=bob other-ca
openssl req -x509 -newkey rsa:2048 -nodes -keyout pinned.key -out pinned.pem -subj /CN=pinned -days 9 \
    -addext basicConstraints=critical,CA:FALSE
issue signed-by-pinned /CN=bob pinned basicConstraints=CA:FALSE

pkcs12 broker -out broker.p12
pkcs12 broker -out legacy.p12 -legacy
pkcs12 old-broker -out old-broker.p12
convert -destkeystore keytool.p12
convert -destkeystore keytool-legacy.p12 -J-Dkeystore.pkcs12.legacy
convert -destkeystore broker.jks -deststoretype JKS -destkeypass "$P-key"
convert -destkeystore broker.jceks -deststoretype JCEKS
cat broker.key broker.pem >plain.pem
openssl pkcs8 -topk8 -in broker.key -passout "pass:$P" | cat - broker.pem >aes.pem
openssl pkcs8 -topk8 -in broker.key -passout "pass:$P" -v1 PBE-SHA1-3DES | cat - broker.pem >3des.pem
trust -keystore trust.p12 -file ca.pem
trust -keystore trust-legacy.p12 -file ca.pem -J-Dkeystore.pkcs12.legacy
trust -keystore trust.jks -file ca.pem -storetype JKS
trust -keystore trust.jks -file pinned.pem -alias pinned
head -c 900 broker.jks >truncated.jks
echo "$P" >credentials
echo "$P-key" >key-credentials
