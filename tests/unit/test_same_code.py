"""The check that a commit has changed only comments and docstrings."""

import pytest

from tests.tools.same_code import code_of

SOURCE = '''
class Failure(Exception):
    """A docstring."""


def twice(number):
    """Another one."""
    return 2 * number  # a comment
'''


@pytest.mark.parametrize(
    ("old", "new", "is_same"),
    [
        ("# a comment", "", True),
        ('"""Another one."""', '"""Two\n    lines."""', True),
        ('"""A docstring."""', "pass", True),
        ("2 *", "3 *", False),
        ("number", "count", False),
    ],
)
def test_comments_and_docstrings_are_no_code(old, new, is_same):
    assert (code_of(SOURCE.replace(old, new)) == code_of(SOURCE)) is is_same
