"""One made-up secret, in each place where commands, kernel arguments and logs have one."""

SECRET = "Zq7xZq7xZq7xZq7xZq7x"  # noqa: S105  made up
PLANTED = tuple(
    place.replace("§", SECRET)
    for place in (
        "-o Acquire::http::Proxy=http://me:§@proxy.test:3128",
        "http://me:§@§@proxy.test/",
        "http://me:§/§@proxy.test/",
        "https://§@repo.test/a.rpm",
        "https://repo.test/a.rpm?x=1&access_token=§",
        "https://repo.test/a.rpm?X-Amz-Signature=§",
        "http_proxy=me:§@proxy.test",
        "--setopt=proxy_password=§",
        "--password §",
        "rd.iscsi.password=§",
        "iscsi_password_in=§'§",
        'rd.iscsi.in.password="§ §"',
        '"rd.iscsi.password=§ §"',
        "netroot=iscsi:me:§@192.0.2.1::::iqn",
        "systemd.set_credential=root:§",
        "K3S_TOKEN=§",
        "Authorization: Basic §",
        "Bearer §",
        '{"apiKey":"§"}',
        r'msg="{\"token\":\"§\"}"',
        "password: §",
        "token: §",
        "eyJ§.§.§",
    )
)
