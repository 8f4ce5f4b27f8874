"""Datagrams as nodes make them, in Python: written after docs/internals/wire-format.md, and so a check of it. Needs
PyNaCl (Debian: python3-nacl)."""

import hashlib
import os
import struct

from nacl.bindings import crypto_aead_xchacha20poly1305_ietf_decrypt, crypto_aead_xchacha20poly1305_ietf_encrypt

CLEAR_BYTES = 8  # magic, version, scheme, reserved
NONCE_BYTES, TAG_BYTES = 24, 16
SEALED_OFFSET = CLEAR_BYTES + NONCE_BYTES + TAG_BYTES

ACCEPT = 1


def derive(key, purpose, data=b"", size=32):
    return hashlib.blake2b(data, key=key, person=purpose, digest_size=size).digest()


def datagram_key(secret):
    return derive(secret, b"coracle-datagram")


def plain(kind, body=b"", cluster=b"\0" * 16, sender=0, to=0, start=1, counter=1, term=0, round_=0):
    """What is sealed of a datagram."""
    numbers = struct.pack("<6Q", sender, to, start, counter, term, round_)
    return struct.pack("<B7s", kind, b"\0" * 7) + cluster + numbers + body


def seal(secret, content):
    """A whole datagram."""
    clear = struct.pack("<4sBBH", b"CRCL", 1, 1, 0)
    nonce = os.urandom(NONCE_BYTES)
    sealed = crypto_aead_xchacha20poly1305_ietf_encrypt(content, clear, nonce, datagram_key(secret))
    return clear + nonce + sealed[-TAG_BYTES:] + sealed[:-TAG_BYTES]


def unseal(secret, datagram):
    """What is in a datagram, or nacl.exceptions.CryptoError."""
    tag, sealed = datagram[SEALED_OFFSET - TAG_BYTES:SEALED_OFFSET], datagram[SEALED_OFFSET:]
    nonce = datagram[CLEAR_BYTES:CLEAR_BYTES + NONCE_BYTES]
    return crypto_aead_xchacha20poly1305_ietf_decrypt(
        sealed + tag, datagram[:CLEAR_BYTES], nonce, datagram_key(secret)
    )
