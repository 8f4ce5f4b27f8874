"""Certificates for tests, made in some milliseconds. Needs cryptography (Debian: python3-cryptography).

    authority = Authority(folder)
    certificate, key = authority.certify("127.0.0.1", "db1")  # for --tls-cert and --tls-key
    ...                                                       # clients trust authority.file, by --ca

authority.certify("db1", ends_in_s=-60) has expired.

For programs that are not in Python this one does the same: certificates.py FOLDER HOST...
"""

import datetime
import ipaddress
import os
import sys

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec


def write(path, text, mode=0o644):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "wb") as file:
        file.write(text)
    return path


def pem_of(key):
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                             serialization.NoEncryption())


def host(name):
    try:
        return x509.IPAddress(ipaddress.ip_address(name))
    except ValueError:
        return x509.DNSName(name)


class Authority:
    def __init__(self, folder, name="Test Authority", days=1):
        self.folder = str(folder)
        self.name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        self.key = ec.generate_private_key(ec.SECP256R1())
        usage = dict.fromkeys(["digital_signature", "content_commitment", "key_encipherment", "data_encipherment",
                               "key_agreement", "crl_sign", "encipher_only", "decipher_only"], False)
        certificate = self.sign(self.name, self.key, days * 86400, [
            (x509.BasicConstraints(ca=True, path_length=None), True),
            (x509.KeyUsage(key_cert_sign=True, **usage), True),
        ])
        self.file = write(os.path.join(self.folder, "authority.pem"), certificate)

    def sign(self, subject, key, ends_in_s, extensions, begins_in_s=-2 * 86400):
        """The certificate in PEM."""
        now = datetime.datetime.now(datetime.timezone.utc)
        extensions = extensions + [
            (x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False),
            (x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()), False),
        ]
        builder = x509.CertificateBuilder(
            self.name, subject, key.public_key(), x509.random_serial_number(),
            now + datetime.timedelta(seconds=begins_in_s), now + datetime.timedelta(seconds=ends_in_s))
        for extension, is_critical in extensions:
            builder = builder.add_extension(extension, is_critical)
        return builder.sign(self.key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)

    def certify(self, *hosts, begins_in_s=-2 * 86400, ends_in_s=86400, name=None, has_names=True):
        """Writes a certificate for these names and addresses, and its key; their paths. `name`: of the files, which
        are written anew if they are there; the first host. Without `has_names`, only the common name is set."""
        path = os.path.join(self.folder, name or hosts[0])
        key = ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, hosts[0])])
        certificate = self.sign(subject, key, ends_in_s, [
            (x509.SubjectAlternativeName([host(each) for each in hosts]), False),
        ] if has_names else [], begins_in_s)
        return write(path + ".pem", certificate), write(path + ".key", pem_of(key), 0o600)

    def with_key(self):
        """Writes the file for --tls-authority, and returns its path."""
        with open(self.file, "rb") as file:
            return write(os.path.join(self.folder, "authority.key"), file.read() + pem_of(self.key), 0o600)

    def options(self, *hosts, **how):
        """The options of a node that has a new certificate."""
        certificate, key = self.certify(*hosts, **how)
        return ["--tls-cert", certificate, "--tls-key", key]


if __name__ == "__main__":
    authority = Authority(sys.argv[1], days=365)
    authority.certify(*sys.argv[2:])
    authority.with_key()
