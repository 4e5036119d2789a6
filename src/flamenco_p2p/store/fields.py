"""Declares stored fields, and derives their columns, SQL and merge rules. `schema` uses it."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, StrEnum, auto
from functools import cache
from operator import itemgetter
from typing import Any, ClassVar, Final, NamedTuple, cast

from msgspec import json

from flamenco_p2p.rules.cluster.row_merge import MergeRule, Row, greatest

Pick = Callable[[Mapping[str, Any]], tuple[Any, ...]]


class Clock(Enum):
    """The form in which a column holds a time.

    A merge needs to know it in order to limit times that lie in the future.
    """

    STAMP = auto()
    HLC = auto()
    MS = auto()
    # The column holds milliseconds. A row has several such columns, such as the times of a job's
    # start and failure, and the latest one decides. So a merge that limits them keeps their order.
    ROUND = auto()


@dataclass(frozen=True)
class Kind[T]:
    """How values of one Python type are stored in a column.

    `default` is given in the stored form. The column allows NULL only if its default is None.
    """

    sql: str
    default: int | str | bytes | None
    decode: Callable[[Any], T] | None = None
    encode: Callable[[T], Any] | None = None
    clock: Clock | None = None

    def read(self, stored: Any) -> T:
        return cast("T", stored) if self.decode is None else self.decode(stored)

    def stored(self, value: T) -> Any:
        return value if self.encode is None else self.encode(value)


INTEGER: Final = Kind[int]("INTEGER", 0)
FLAG: Final = Kind[bool]("INTEGER", 0, bool, int)
TEXT: Final = Kind[str]("TEXT", "")
BLOB: Final = Kind[bytes]("BLOB", b"")
STAMP: Final = replace(BLOB, clock=Clock.STAMP)
HLC: Final = replace(INTEGER, clock=Clock.HLC)
TIME: Final = replace(INTEGER, clock=Clock.MS)
ROUND: Final = replace(INTEGER, clock=Clock.ROUND)
WORDS: Final = Kind[tuple[str, ...]](
    "TEXT", "", lambda text: tuple(filter(None, text.split(","))), ",".join
)


def optional[T](kind: Kind[T]) -> Kind[T | None]:
    return cast("Kind[T | None]", replace(kind, default=None))


def choice[EnumT: StrEnum](enum: type[EnumT]) -> Kind[EnumT]:
    return Kind("TEXT", "", {one.value: one for one in enum}.__getitem__, str)


def json_blob[T](type_: type[T]) -> Kind[T]:
    return Kind("BLOB", b"", json.Decoder(type_).decode, json.encode)


def json_text[T](type_: Any, empty: T) -> Kind[T]:
    """Return a kind of column that stores the value `empty` as "", and all others as JSON."""
    decode = json.Decoder(type_).decode
    return Kind(
        "TEXT",
        "",
        lambda text: decode(text) if text else empty,
        lambda value: "" if value == empty else json.encode(value).decode(),
    )


class Role(Enum):
    KEY = auto()
    MERGED = auto()
    REGISTER = auto()  # The value is merged together with its own stamp, the field "<name>_stamp".
    UNMERGED = auto()  # The value is the same on all members, but a merge does not send it.
    DERIVED = auto()  # The value follows from other columns or rows, and is not hashed.


@dataclass(frozen=True)
class Field:
    """The declaration of one stored field.

    `name` is its attribute in Python, and `column` its name in SQL and in a `Row`.
    """

    kind: Kind[Any]
    role: Role
    group: Group | None = None
    column: str = ""
    name: str = ""

    @property
    def definition(self) -> str:
        if self.kind.default is None:
            return f"{self.column} {self.kind.sql}"
        return f"{self.column} {self.kind.sql} NOT NULL DEFAULT {self.default_sql}"

    @property
    def default_sql(self) -> str:
        if isinstance(default := self.kind.default, bytes):
            return f"x'{default.hex()}'"
        return "NULL" if default is None else repr(default)


# Like `dataclasses.field`, the functions and methods below return a `Field`, while type checkers
# see the type of the field's values.


@dataclass(frozen=True, eq=False)
class Group:
    """Fields that are merged together: a merge takes all of them from the row that `rule` picks."""

    rule: MergeRule

    def field[T](self, kind: Kind[T], *, column: str = "") -> T:
        return cast("T", Field(kind, Role.MERGED, self, column))


def key[T](kind: Kind[T], *, column: str = "") -> T:
    return cast("T", Field(kind, Role.KEY, column=column))


def merged[T](kind: Kind[T], rule: MergeRule) -> T:
    """Declare a field that `rule` merges independently of the row's other fields."""
    return Group(rule).field(kind)


def joined[T](kind: Kind[T], join: Callable[[T, T], T]) -> T:
    """Declare a field whose two values a merge combines with the function `join`."""

    def rule(a: Row, b: Row) -> Row:
        return {name: kind.stored(join(kind.read(a[name]), kind.read(b[name]))) for name in a}

    return merged(kind, rule)


def register[T](kind: Kind[T], *, column: str = "", group: Group | None = None) -> T:
    """Declare a value that people set. A merge keeps the one that was set last."""
    return cast("T", Field(kind, Role.REGISTER, group or Group(greatest), column))


def unmerged[T](kind: Kind[T], *, column: str = "") -> T:
    return cast("T", Field(kind, Role.UNMERGED, column=column))


def derived[T](kind: Kind[T]) -> T:
    return cast("T", Field(kind, Role.DERIVED))


TABLES: Final[dict[str, type[Table]]] = {}
"""The tables that `schema` declares, by name and in the order of their declaration."""


class Table:
    """The base class for declarations of replicated tables."""

    TABLE: ClassVar[str]
    FIELDS: ClassVar[dict[str, Field]]

    # This is the log index of the row's last change. A merge finds the changed rows by it.
    mod: int

    def __init_subclass__(cls, table: str = "") -> None:
        if not table:
            return
        fields = []
        for name, declared in list(vars(cls).items()):
            if not isinstance(declared, Field):
                continue
            delattr(cls, name)
            column = declared.column or name
            if declared.role is Role.REGISTER:
                stamp = replace(declared, kind=STAMP, role=Role.MERGED)
                fields.append(replace(stamp, name=f"{name}_stamp", column=f"{column}_stamp"))
            fields.append(replace(declared, name=name, column=column))
        # `mod` comes directly after the key, because a scan reads early columns faster.
        after_key = sum(one.role is Role.KEY for one in fields)
        fields.insert(after_key, Field(INTEGER, Role.UNMERGED, column="mod", name="mod"))
        cls.TABLE, cls.FIELDS = table, {field.name: field for field in fields}
        TABLES[table] = cls


class Layout:
    """The columns of a table, and the SQL to read them.

    `stored` has all columns, `sent` those that a merge sends, in their order, and `hashed` those
    that members compare.
    """

    def __init__(self, table: type[Table]) -> None:
        fields = table.FIELDS.values()
        self.table = table.TABLE
        self.key = tuple(one.column for one in fields if one.role is Role.KEY)
        self.stored = {one.column: one for one in fields}
        self.sent = {one.column: one for one in fields if one.group or one.role is Role.KEY}
        self.hashed = [one.column for one in fields if one.role is not Role.DERIVED]
        self.decoders = [(one.name, one.kind.decode) for one in fields if one.kind.decode]
        columns = ", ".join(one.definition for one in fields)
        key = f"PRIMARY KEY ({', '.join(self.key)})"
        self.create = f"CREATE TABLE {self.table} ({columns}, {key}) WITHOUT ROWID, STRICT"
        self.by_key = " AND ".join(f"{column} = ?" for column in self.key)
        self.select = f"SELECT {', '.join(self.stored)} FROM {self.table} WHERE {self.by_key}"
        self.select_sent = f"SELECT {', '.join(self.sent)} FROM {self.table} WHERE {self.by_key}"
        self._groups: dict[Group, list[str]] = {}
        for one in fields:
            if one.group is not None:
                self._groups.setdefault(one.group, []).append(one.column)

    def merge(self, a: Row, b: Row) -> Row:
        """Merge two rows with the same key."""
        if a == b:
            return a
        row = dict(a)
        differing = {self.sent[name].group for name in a if a[name] != b[name]}
        for group in filter(None, differing):
            columns = self._groups[group]
            one, other = {name: a[name] for name in columns}, {name: b[name] for name in columns}
            row |= group.rule(one, other)
        return row


layout: Final = cast("Callable[[type[Table]], Layout]", cache(Layout))


class Statement(NamedTuple):
    """An SQL statement that writes a row, with the means to prepare its parameters.

    `pick` takes the parameters from a mapping of field names to values. `encoders` has the position
    of each parameter that must be converted for storage, and the function for that.
    """

    sql: str
    pick: Pick
    encoders: list[tuple[int, Callable[[Any], Any]]]


def insert_sql(shape: Layout, columns: Sequence[str], on_conflict: str = "ABORT") -> str:
    """Return an INSERT statement with one parameter for each of these columns."""
    names, marks = ", ".join(columns), ", ".join("?" * len(columns))
    return f"INSERT OR {on_conflict} INTO {shape.table} ({names}) VALUES ({marks})"


def update_sql(shape: Layout, columns: Iterable[str]) -> str:
    """Return an UPDATE statement whose parameters are these columns, followed by the row's key."""
    changes = ", ".join(f"{column} = ?" for column in columns)
    return f"UPDATE {shape.table} SET {changes} WHERE {shape.by_key}"


@cache
def statement(table: str, names: tuple[str, ...], on_conflict: str = "") -> Statement:
    """Return a statement that writes the named fields.

    It is an INSERT if `on_conflict` is given, and otherwise an UPDATE.
    """
    declared, shape = TABLES[table].FIELDS, layout(TABLES[table])
    fields = [declared[name] for name in names]
    if on_conflict:
        sql = insert_sql(shape, [one.column for one in fields], on_conflict)
    else:
        fields = [one for one in fields if one.role is not Role.KEY]
        sql = update_sql(shape, (one.column for one in fields))
        fields += [shape.stored[column] for column in shape.key]
    encoders = [(at, one.kind.encode) for at, one in enumerate(fields) if one.kind.encode]
    return Statement(sql, itemgetter(*(one.name for one in fields)), encoders)


@cache
def shared_fields(table: str, names: tuple[str, ...]) -> list[str]:
    return [name for name in names if name in TABLES[table].FIELDS]
