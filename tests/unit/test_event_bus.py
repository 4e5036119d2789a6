"""Events for all listeners, and the end of streams that are too slow."""

from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import Event, JobRemoved, LifeCycle, TaskLogged
from flamenco_p2p.farm.ids import JobId, TaskKey

TASK = TaskKey(JobId(bytes(16)), 1)
STARTS = LifeCycle(starting=True)


def line(number: int) -> TaskLogged:
    return TaskLogged(key=TASK, text=str(number))


async def test_all_listeners_get_all_events_in_order() -> None:
    bus = EventBus()
    prompt: list[Event] = []
    bus.subscribe(prompt.append)
    with bus.stream() as one, bus.stream() as other:
        bus.publish([line(1), line(2)])
        bus.publish([line(3)])
        for stream in (one, other):
            assert [await stream.next(), *stream.drain()] == [line(1), line(2), line(3)]
    assert prompt == [line(1), line(2), line(3)]


async def test_listeners_are_called_in_the_order_of_their_subscription() -> None:
    bus = EventBus()
    calls: list[int] = []
    for number in range(3):
        bus.subscribe(lambda _, number=number: calls.append(number))  # type: ignore[misc]
    bus.publish([STARTS])
    assert calls == [0, 1, 2]


async def test_a_listener_gets_only_the_events_that_it_accepts() -> None:
    bus, got = EventBus(), []

    def on_line(event: TaskLogged) -> None:
        got.append(event.text)

    def on_either(event: TaskLogged | LifeCycle) -> None:
        got.append(event)

    bus.subscribe(on_line)
    bus.subscribe(on_either)
    bus.publish([STARTS, line(1), JobRemoved(job=TASK.job)])
    assert got == [STARTS, "1", line(1)]


async def test_a_stream_has_no_earlier_events() -> None:
    bus = EventBus()
    bus.publish([line(1)])
    with bus.stream() as stream:
        bus.publish([line(2)])
        assert await stream.next() == line(2)


async def test_a_stream_that_is_too_slow_ends_after_its_queued_events() -> None:
    bus = EventBus()
    with bus.stream(limit=2) as slow, bus.stream(limit=10) as quick:
        bus.publish([line(1), line(2), line(3), line(4)])
        assert slow.overflowed
        assert [await slow.next(), await slow.next(), await slow.next()] == [line(1), line(2), None]
        bus.publish([line(5)])
        assert await slow.next() is None
        assert [await quick.next(), *quick.drain()] == [line(n) for n in (1, 2, 3, 4, 5)]


async def test_streams_end_after_their_queued_events_when_the_node_stops() -> None:
    bus = EventBus()
    with bus.stream() as stream:
        bus.publish([line(1)])
        bus.close()
        assert await stream.next() == line(1)
        assert stream.drain() == []
        assert await stream.next() is None


async def test_a_full_stream_also_ends_when_the_node_stops() -> None:
    bus = EventBus()
    with bus.stream(limit=1) as stream:
        bus.publish([line(1)])
        bus.close()
        assert [await stream.next(), await stream.next()] == [line(1), None]


async def test_a_closed_stream_gets_no_events() -> None:
    bus = EventBus()
    with bus.stream() as stream:
        pass
    bus.publish([line(1)])
    assert stream.drain() == []
