"""The farm's settings as they apply to this node, and changing them.

The shared storage is set once, as the path on one machine; two-way variables translate it for the
other machines. While no shared storage is set, a folder of this node takes its place, so that a
farm of one machine needs no setup. On a farm of several machines the manager stores what is
uploaded.
"""

import ipaddress
from collections.abc import Callable, Collection, Iterator, Mapping

import msgspec

from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.farm.cluster import DISTRUSTED_PREFIX
from flamenco_p2p.farm.decisions import ChangeSettings, Proposer
from flamenco_p2p.farm.events import SettingsChanged
from flamenco_p2p.farm.hooks import HOOK_PREFIX, PROVIDER
from flamenco_p2p.farm.ids import NodeId, RequestId
from flamenco_p2p.farm.lock import ACCESS_PREFIX
from flamenco_p2p.farm.power import NO_PLAN, PLAN_PREFIX, PowerPlan, parse_plans
from flamenco_p2p.manager.request_ids import derive_request_id
from flamenco_p2p.rules.cluster.network_interfaces import parse_ip
from flamenco_p2p.rules.lock import parse_access
from flamenco_p2p.rules.secrets import Secrets, secrets_in, secrets_of_hook
from flamenco_p2p.rules.settings import farm_settings
from flamenco_p2p.rules.settings.farm_settings import VARIABLES_PREFIX
from flamenco_p2p.rules.settings.variables import (
    JOBS_VARIABLE,
    Variable,
    VariableTable,
    VariableValue,
    platform_path,
)
from flamenco_p2p.store.reads.farm import FarmReads


class Settings:
    """The farm's present settings, with paths translated for this node.

    `storage` is the path of the shared storage, or `own_storage` while none is set. `jobs_folder`
    is the folder for jobs in it, and the value of `{jobs}`.

    `shared_folders` are the folders that all machines can access. `named_folders` has the same
    folders by the name of their variable, with "" for the shared storage.

    `secrets` holds the farm's secrets and this machine's `own_secrets`.
    """

    def __init__(
        self,
        proposer: Proposer,
        reads: FarmReads,
        *,
        platform: str,
        own_storage: str,
        own_secrets: Collection[str] = (),
    ) -> None:
        self._proposer = proposer
        self._reads = reads
        self._platform = platform
        self._own_storage = own_storage
        self._own_secrets = own_secrets
        self._stored: dict[str, str | None] = {}
        self._listeners: list[Callable[[], None]] = []
        self._rebuild()

    def _rebuild(self) -> None:
        self.now: farm_settings.FarmSettings = farm_settings.parse_settings(self._stored)
        self.access = parse_access(self._stored)
        self._power_plans = parse_plans(self.stored_below(PLAN_PREFIX))
        self.secrets = Secrets(self._known_secrets(), self.access)
        own = VariableTable(self.now.variables, manager_platform=self._platform)
        path = self.now.shared_storage_path
        self.storage = self._normalize_path(
            own.translate_path(self._platform, path) or self._own_storage
        )
        self.jobs_folder = self.storage
        if self.now.shaman_enabled:
            self.jobs_folder = self._normalize_path(f"{self.storage}/jobs")
        jobs = Variable(JOBS_VARIABLE, False, (VariableValue(self.jobs_folder),))
        self.variables = VariableTable((*self.now.variables, jobs), manager_platform=self._platform)
        self.named_folders = {"": self.storage} if path else {}
        self.named_folders |= {
            name: each.value
            for name, each in own.values_for("workers", self._platform).items()
            if each.is_twoway
        }
        self.shared_folders = tuple(self.named_folders.values())
        self._allowed_networks = [ipaddress.ip_network(each) for each in self.now.allowed_networks]
        for listener in self._listeners:
            listener()

    def _known_secrets(self) -> Iterator[str]:
        keys = (key for key, one in farm_settings.SETTINGS.items() if one.secret)
        values = (str(farm_settings.setting_value(self.now, key)) for key in keys)
        for value in (*self._own_secrets, *values):
            yield from secrets_in(value)
        for text in self.stored_below(HOOK_PREFIX).values():
            yield from secrets_of_hook(text)

    def _normalize_path(self, path: str) -> str:
        """Return a folder with single separators of this platform, and none at its end."""
        if self._platform == "windows":
            return platform_path(self._platform, path)
        return "/" + path.strip("/") if path.startswith("/") else path

    def missing_variables(self, commands: bytes, platform: str) -> tuple[str, ...]:
        """Return the variables in a task's commands that have no value on a worker's platform."""
        if b"{" not in commands.replace(b'{"', b""):
            return ()
        parsed = msgspec.json.decode(commands, type=list[dict[str, object]])
        return self.variables.missing_in(parsed, platform=platform)

    async def load(self) -> None:
        """Load the present settings. No events may arrive meanwhile."""
        self._stored = await self._reads.settings()
        self._rebuild()

    def on_event(self, event: SettingsChanged) -> None:
        self._stored.update(event.values)
        for key, text in event.values.items():
            if text is None and key.startswith(ACCESS_PREFIX):
                del self._stored[key]
        self._rebuild()

    def listen(self, listener: Callable[[], None]) -> None:
        """Call `listener` after each change of settings; it must be quick and must not fail."""
        self._listeners.append(listener)

    def is_set(self, key: str) -> bool:
        """Return whether a setting, or a variable as `variables.NAME`, is set."""
        return self._stored.get(key) is not None

    @property
    def has_provider(self) -> bool:
        """Whether the farm has a command or an address that starts temporary machines on demand."""
        return self.is_set(HOOK_PREFIX + PROVIDER)

    def power_plan(self, node: NodeId | None) -> PowerPlan:
        return self._power_plans.get(node, NO_PLAN)

    def stored(self, key: str) -> str | None:
        """Return the stored JSON text of a key, even of an internal key that people cannot set."""
        return self._stored.get(key)

    def stored_below(self, prefix: str) -> dict[str, str]:
        """Return the JSON texts of the keys that begin with a prefix, by the rest of each key."""
        return {
            key.removeprefix(prefix): text
            for key, text in self._stored.items()
            if text is not None and key.startswith(prefix)
        }

    def set_variables(self) -> frozenset[str]:
        return frozenset(self.stored_below(VARIABLES_PREFIX))

    def distrusted_networks(self) -> frozenset[str]:
        return frozenset(self.stored_below(DISTRUSTED_PREFIX))

    def allows_caller(self, address: str) -> bool:
        ip = parse_ip(address)
        return any(ip in network for network in self._allowed_networks)

    def variables_with_changes(self, values: Mapping[str, object]) -> VariableTable:
        """Return the variables as they would be with these changes. Raises `InvalidSetting`."""
        changed = farm_settings.parse_settings(self._stored | self._texts(values))
        return VariableTable(changed.variables, manager_platform=self._platform)

    async def change(
        self, values: Mapping[str, object], request: RequestId, reaffirmed: Collection[str] = ()
    ) -> None:
        """Change settings; a value of None resets its setting.

        `reaffirmed` are the keys of settings to be saved again as they are. A new MQTT broker does
        not get the password of the previous broker. Raises `InvalidSetting`, and then changes
        nothing.
        """
        texts = self._texts(values)
        if farm_settings.MQTT_BROKER in texts and farm_settings.MQTT_PASSWORD not in texts:
            new_broker = farm_settings.parse_settings(self._stored | texts).mqtt_broker
            if new_broker != self.now.mqtt_broker:
                texts[farm_settings.MQTT_PASSWORD] = None
        unchanged = {key: text for key, text in texts.items() if self._stored.get(key) == text}
        changed = {key: text for key, text in texts.items() if key not in unchanged}
        unchanged |= {key: self._stored.get(key) for key in reaffirmed if key not in texts}
        if changed:
            await self._proposer.propose(ChangeSettings(values=changed), request=request)
            request = derive_request_id(request)
        # Unchanged values are saved, too, since another part of a split farm may have changed them.
        if unchanged:
            await self._proposer.propose(ChangeSettings(values=unchanged), request=request)

    def _texts(self, values: Mapping[str, object]) -> dict[str, str | None]:
        """Convert changed settings to the keys and JSON texts that are stored.

        Raises `InvalidSetting`.
        """
        named = {self._key(key): value for key, value in values.items()}
        return {key: self._text(key, value) for key, value in named.items()}

    def _key(self, key: str) -> str:
        """Normalize the variable's name in a key, unless the key is already stored as typed."""
        if not key.startswith(VARIABLES_PREFIX) or key in self._stored:
            return key
        return VARIABLES_PREFIX + normalize_name(key.removeprefix(VARIABLES_PREFIX))

    def _text(self, key: str, value: object) -> str | None:
        if value is not None:
            return farm_settings.encode_value(key, value)
        # A stored setting can be reset even if it is no longer known, or is a hook.
        can_reset = key in self._stored and not key.startswith(ACCESS_PREFIX)
        if not key.startswith(VARIABLES_PREFIX) and not can_reset:
            farm_settings.setting_of(key)  # This raises `InvalidSetting` for an unknown key.
        return None
