"""Puts the integrations of a node together."""

from collections.abc import Callable
from concurrent.futures import Executor

from flamenco_p2p import __version__
from flamenco_p2p.cluster.service import ClusterService
from flamenco_p2p.config import Config, os_name
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.features.hooks.service import HookService
from flamenco_p2p.features.provider.service import ProviderCaller
from flamenco_p2p.files.artifacts.previews import Previews
from flamenco_p2p.integrations.chat import ChatChannel
from flamenco_p2p.integrations.context import HookContext
from flamenco_p2p.integrations.mail import MailChannel
from flamenco_p2p.integrations.mqtt import Mqtt
from flamenco_p2p.integrations.notifier import Notifier
from flamenco_p2p.integrations.ssdp import SsdpResponder
from flamenco_p2p.manager.manager import Management
from flamenco_p2p.system.networks import url_for_others


class Integrations:
    """`duties`: those that follow who manages the farm. `parts`: all; each must keep running."""

    def __init__(
        self,
        context: HookContext,
        config: Config,
        bus: EventBus,
        cluster: ClusterService,
        management: Management,
        *,
        previews: Previews,
        mail_thread: Executor,
        port: Callable[[], int],
        may_call: Callable[[str], bool],
    ) -> None:
        """`port`: on which the node listens. `may_call`: whether its API answers an IP address."""
        settings, reads, status = context.settings, context.reads, cluster.status
        self.mqtt = Mqtt(bus, settings, management.live_state)
        mail_channel = MailChannel(
            settings, reads, mail_thread, lambda: {one.name for one in status.view().nodes}
        )
        chat, mail = (
            Notifier(
                channel, bus, settings, reads, cluster.replica, context.public_url,
                previews.newest_as_bytes,
            )
            for channel in (ChatChannel(settings), mail_channel)
        )  # fmt: skip
        self.channels = {"chat": chat, "mail": mail}
        ssdp = SsdpResponder(
            host=config.host,
            port=port,
            is_enabled=lambda: config.discovery and settings.now.autodiscoverable,
            may_call=may_call,
            software=f"{os_name()}/0.0 UPnP/1.0 flamenco-p2p/{__version__}",
        )
        settings.listen(ssdp.wake)

        def permanent_urls() -> list[str]:
            own = url_for_others(config.host, context.url())
            members = (one for one in status.other_nodes() if one.online and not one.temporary)
            return [own, *(one.public_url for one in members if one.public_url)]

        self._hooks = HookService(context, bus)
        self.duties = (ssdp, self.mqtt, chat, mail, self._hooks)
        provider = ProviderCaller(context, lambda: management.manager.provider, permanent_urls)
        self.parts = (*self.duties, provider)

    async def waiting_receiver(self) -> str:
        """Name a hook or a channel to which this node still has to send events; "" if none."""
        for runner in (*self.channels.values(), *self._hooks.runners):
            if await runner.has_unsent():
                return runner.name
        return ""
