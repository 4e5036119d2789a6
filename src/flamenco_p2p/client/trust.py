"""The system's certificates. Reading them takes a tenth of a second, so it waits for a use."""

import ssl
from functools import cache
from typing import Any

_system_trust = cache(ssl.create_default_context)


class SystemTrust(ssl.SSLContext):
    """Stands for the default context, which is made for the first encrypted connection."""

    def wrap_bio(self, *arguments: Any, **options: Any) -> ssl.SSLObject:
        return _system_trust().wrap_bio(*arguments, **options)
