"""Each certificate error is explained with a remedy."""

import pytest

from flamenco_p2p.rules.errors import explain_certificate_error, explain_connection_error


@pytest.mark.parametrize(
    ("reason", "remedy"),
    [
        ("Missing Authority Key Identifier", "Python 3.13"),
        ("Basic Constraints of CA cert not marked critical", "Python 3.13"),
        ("CA cert does not include key usage extension", "Python 3.13"),
        ("certificate has expired", "Renew it"),
        ("Hostname mismatch, certificate is not valid for 'chat'.", "Use the host name"),
        ("self-signed certificate in certificate chain", "SSL_CERT_FILE"),
        ("unable to get local issuer certificate", "SSL_CERT_FILE"),
    ],
)
def test_each_certificate_error_has_a_remedy(reason: str, remedy: str) -> None:
    assert reason.rstrip(".") in explain_certificate_error(reason)
    assert remedy in explain_certificate_error(reason)
    raised = f"[SSL: CERTIFICATE_VERIFY_FAILED] certificate verify failed: {reason} (_ssl.c:1032)"
    assert explain_connection_error(raised) == explain_certificate_error(reason)


def test_other_errors_do_not_change() -> None:
    assert explain_connection_error("Connection refused") == "Connection refused"
