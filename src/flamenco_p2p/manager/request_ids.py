"""Derive further request ids from a request's own id.

A repeated request derives the same ids, so each of its decisions takes effect only once.
"""

import hashlib

from flamenco_p2p.farm.ids import RequestId


def derive_request_id(request: RequestId, part: bytes = b"") -> RequestId:
    """Derive the id for one `part` of a request or, without a part, for its next decision."""
    return RequestId(hashlib.sha256(request + part).digest()[:16])
