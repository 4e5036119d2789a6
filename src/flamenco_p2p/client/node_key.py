"""A node's key on the network: as its TLS certificate, and as its signature under requests.

A node is its key, so there is no authority, no name and no expiry. The calling node reads the key
from the certificate. The answering node reads it from a signature that names this receiver, and so
is worthless anywhere else. Client certificates would need a new context for each change of members.
"""

import base64
import hashlib
import os
import ssl
import sys
import tempfile
from functools import lru_cache
from pathlib import Path
from typing import Final

from nacl.exceptions import CryptoError
from nacl.signing import SigningKey, VerifyKey

SERVER_NAME: Final = "node.flamenco-p2p"
"""The name for which nodes ask. Browsers do not, and get no certificate that they cannot use."""

KEY_BYTES: Final = 32
_PURPOSE: Final = b"flamenco-p2p line 1\0"

_INTEGER, _BITS, _OCTETS, _OID, _TEXT = 0x02, 0x03, 0x04, 0x06, 0x0C
_SHORT_TIME, _LONG_TIME, _SEQUENCE, _SET = 0x17, 0x18, 0x30, 0x31


def _der(tag: int, *parts: bytes) -> bytes:
    content = b"".join(parts)  # never more than 255 bytes
    return bytes([tag, *([0x81] if len(content) > 127 else []), len(content)]) + content


_ED25519: Final = _der(_SEQUENCE, _der(_OID, bytes([43, 101, 112])))


def _certificate(key: SigningKey) -> bytes:
    common_name = _der(_SEQUENCE, _der(_OID, bytes([85, 4, 3])), _der(_TEXT, b"node"))
    name = _der(_SEQUENCE, _der(_SET, common_name))
    always = _der(
        _SEQUENCE, _der(_SHORT_TIME, b"700101000000Z"), _der(_LONG_TIME, b"99991231235959Z")
    )
    public = _der(_SEQUENCE, _ED25519, _der(_BITS, b"\0", bytes(key.verify_key)))
    body = _der(_SEQUENCE, _der(_INTEGER, b"\1"), _ED25519, name, always, name, public)
    return _der(_SEQUENCE, body, _ED25519, _der(_BITS, b"\0", key.sign(body).signature))


@lru_cache(1)
def _before_key() -> bytes:
    example = SigningKey(bytes(KEY_BYTES))
    return _certificate(example).partition(bytes(example.verify_key))[0]


def key_on(line: ssl.SSLObject | ssl.SSLSocket | None) -> bytes:
    """Return the key of the node that answers on a TLS connection; b"" for anything else.

    Everything before the key must match: a certificate could have another's key in its name.
    """
    certificate = (line and line.getpeercert(binary_form=True)) or b""
    head = _before_key()
    return certificate[len(head) :][:KEY_BYTES] if certificate.startswith(head) else b""


@lru_cache(1)
def client_context() -> ssl.SSLContext:
    """The handshake proves the other node's key; callers must compare it."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


class NodeKey:
    def __init__(self, private_key: bytes) -> None:
        self._key = SigningKey(private_key)
        self.public = bytes(self._key.verify_key)
        self.proof_for = lru_cache(4096)(self._sign)
        self.signer_of = lru_cache(4096)(self._verify)

    def _sign(self, receiver: bytes) -> str:
        """Return the proof of this key that only `receiver` accepts."""
        signature = self._key.sign(_PURPOSE + self.public + receiver).signature
        return base64.b64encode(self.public + signature).decode()

    def _verify(self, proof: str) -> bytes:
        """Return the key that a proof for this node proves; b"" if it is not valid."""
        try:
            raw = base64.b64decode(proof, validate=True)
            sender = raw[:KEY_BYTES]
            VerifyKey(sender).verify(_PURPOSE + sender + self.public, raw[KEY_BYTES:])
        except ValueError, CryptoError:
            return b""
        return sender

    def server_context(self) -> ssl.SSLContext:
        """Return the context for answering. Blocks. Raises `OSError`."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.num_tickets = 0  # each connection proves the key anew
        context.sni_callback = _only_for_nodes
        private = _der(_OCTETS, _der(_OCTETS, bytes(self._key)))
        parts = {
            "CERTIFICATE": _certificate(self._key),
            "PRIVATE KEY": _der(_SEQUENCE, _der(_INTEGER, b"\0"), _ED25519, private),
        }
        pem = "".join(
            f"-----BEGIN {kind}-----\n{base64.encodebytes(der).decode()}-----END {kind}-----\n"
            for kind, der in parts.items()
        )
        _load(context, pem)
        return context


def _signer_of_link(link_key: str) -> SigningKey:
    return SigningKey(hashlib.sha256(b"flamenco-p2p link 1\0" + link_key.encode()).digest())


def verifier_of_link(link_key: str) -> str:
    """Return what checks a link's signatures. A removed machine keeps it, and cannot sign."""
    return bytes(_signer_of_link(link_key).verify_key).hex()


def sign_with_link(link_key: str, message: bytes) -> bytes:
    """Return a signature that shows a link without revealing it."""
    return _signer_of_link(link_key).sign(message).signature


def is_signed_by_link(verifier: str, message: bytes, signature: bytes) -> bool:
    try:
        VerifyKey(bytes.fromhex(verifier)).verify(message, signature)
    except ValueError, CryptoError:
        return False
    return True


def _only_for_nodes(_connection: object, name: str | None, _context: object) -> int | None:
    return None if name == SERVER_NAME else ssl.ALERT_DESCRIPTION_HANDSHAKE_FAILURE


def _load(context: ssl.SSLContext, pem: str) -> None:
    """Load a certificate and its key; `ssl` reads them only from a file."""
    if sys.platform == "linux" and hasattr(os, "memfd_create"):  # works on a full disk, too
        with os.fdopen(os.memfd_create("key"), "w") as memory:
            print(pem, file=memory, flush=True)
            context.load_cert_chain(f"/proc/self/fd/{memory.fileno()}")
        return
    with tempfile.TemporaryDirectory() as private_folder:
        path = Path(private_folder) / "key.pem"
        path.write_text(pem, encoding="ascii")
        context.load_cert_chain(path)
