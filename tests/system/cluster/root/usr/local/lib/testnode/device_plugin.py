"""A device plugin of the kubelet: it offers each file in /run/toy-cards as example.com/card."""

import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc

FOLDER = Path("/var/lib/kubelet/device-plugins")
SOCKET = FOLDER / "cards.sock"


def field(number, value):
    """Encode a short string or message as a field of a protocol buffer."""
    return bytes((number << 3 | 2, len(value))) + value


def list_and_watch(_request, context):
    cards = sorted(Path("/run/toy-cards").glob("*"))
    yield b"".join(field(1, field(1, card.name.encode()) + field(2, b"Healthy")) for card in cards)
    while context.is_active():
        time.sleep(1)


def main():
    """Serve until the kubelet starts again, which removes the socket."""
    while not (FOLDER / "kubelet.sock").exists():
        time.sleep(0.5)
    methods = {
        "GetDevicePluginOptions": grpc.unary_unary_rpc_method_handler(lambda *_: b""),
        "ListAndWatch": grpc.unary_stream_rpc_method_handler(list_and_watch),
    }
    handler = grpc.method_handlers_generic_handler("v1beta1.DevicePlugin", methods)
    server = grpc.server(ThreadPoolExecutor(4), handlers=[handler])
    server.add_insecure_port(f"unix://{SOCKET}")
    server.start()
    request = field(1, b"v1beta1") + field(2, SOCKET.name.encode()) + field(3, b"example.com/card")
    options = [("grpc.default_authority", "localhost")]
    with grpc.insecure_channel(f"unix://{FOLDER}/kubelet.sock", options) as kubelet:
        kubelet.unary_unary("/v1beta1.Registration/Register")(request, timeout=10)
    while SOCKET.exists():
        time.sleep(1)
    server.stop(0)


if __name__ == "__main__":
    main()
