"""Two dumps of a key's inputs become a few lines for artists."""

from flamenco_p2p.common.protocol.frame_inputs import ORDER, InputLine
from flamenco_p2p.rules.frames.input_changes import changed_blocks


def line(path: str, value: str, when: str = "") -> InputLine:
    block, *place = path.split(" > ")
    is_digest = value.startswith("<")
    return InputLine(block.split()[0], block, tuple(place), when, value, is_digest, is_minor=False)


def test_a_new_node_is_named_once_and_before_changed_values() -> None:
    old = [line('Material "A" > node "my_mix" > blend_type', "1")]
    new = [
        line('Material "A" > node "my_mix" > blend_type', "2"),
        line('Material "A" > node "Noise" > scale', "5"),
        line('Material "A" > node "Noise" > detail', "2"),
    ]
    assert changed_blocks(old, new) == [
        ('Material "A"', ['node "Noise" is new', 'node "my_mix" > blend type: from 1 to 2'])
    ]


def test_many_moved_objects_do_not_hide_a_texture() -> None:
    def dump(value: str) -> list[InputLine]:
        moved = [line(f'Object "{number}" > location', value) for number in range(50)]
        return [*moved, line('Image "wood" > content', f"<{value}>")]

    assert changed_blocks(dump("1"), dump("2"))[1] == ('Image "wood"', ["content has changed"])


def test_values_that_follow_from_a_shape_are_left_out() -> None:
    def dump(value: str) -> list[InputLine]:
        return [
            line('Mesh "A" > shape', f"<{value}>"),
            line('Mesh "A" > texspace_size', value)._replace(is_minor=True),
        ]

    assert changed_blocks(dump("1"), dump("2")) == [('Mesh "A"', ["shape has changed"])]
    assert changed_blocks(dump("1")[1:], dump("2")[1:])


def test_a_moment_without_its_own_line_has_the_value_of_the_first() -> None:
    still = [line('Object "A" > location', "0")]
    moving = [*still, line('Object "A" > location', "9", "motion step 2")]
    assert changed_blocks(still, moving) == [
        ('Object "A"', ["location (motion step 2): from 0 to 9"])
    ]


def test_the_order_is_only_named_if_nothing_else_differs() -> None:
    old, new = [line(ORDER, "<1>")], [line(ORDER, "<2>")]
    assert changed_blocks(old, old) == []
    assert "another order" in changed_blocks(old, new)[0].changes[0]
    assert changed_blocks(old, [*new, line('Light "A" > energy', "1")]) == [
        ('Light "A"', ["is new in this frame"])
    ]
