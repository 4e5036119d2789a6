"""`why --frame`: prints why a frame was rendered again, or all that goes into its key."""

import click

from flamenco_p2p import routes
from flamenco_p2p.cli.farm_requests import call_farm, call_for_result
from flamenco_p2p.cli.output import count_text, escape_controls, print_line, print_lines
from flamenco_p2p.cli.target import local_node_token, target_node
from flamenco_p2p.library.lookup import find_job
from flamenco_p2p.wire.frame_explanations import FrameWanted
from flamenco_p2p.wire.route import Route


def print_explanation(job: str, frame: int) -> None:
    answer = _ask(routes.EXPLAIN_FRAME, job, frame)
    print_line(answer.sentence)
    for block in answer.blocks:
        print_lines(f"  {block.name}", *(f"    {one}" for one in block.changes))
        if block.more:
            print_line(f"    and {count_text(block.more, 'more change')}")
    if answer.more:
        print_line(f"  and {count_text(answer.more, 'more data-block')}; --inputs lists everything")
    print_lines(*answer.notes)


def print_inputs(job: str, frame: int) -> None:
    # `print_line` would adapt a scene's own texts if they looked like hints at commands.
    click.echo(escape_controls("\n".join(_ask(routes.DUMP_FRAME_INPUTS, job, frame).lines)))


def _ask[T](route: Route[FrameWanted, T], job: str, frame: int) -> T:
    found, token = call_farm(find_job, job), local_node_token(target_node()) or ""
    return call_for_result(route, found.id, body=FrameWanted(frame=frame), token=token)
