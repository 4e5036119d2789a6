"""The values of the farm's variables, as the settings store them and the API shows them."""

from msgspec import Struct


class VariableValue(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The value of a variable for one `platform` or several `platforms`, and for one `audience`."""

    value: str
    platform: str = ""
    platforms: tuple[str, ...] = ()
    audience: str = ""


class ManagerVariable(Struct, frozen=True):
    """The value of a variable for one audience on one platform."""

    value: str
    is_twoway: bool
