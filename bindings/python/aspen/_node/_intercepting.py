"""The methods of a node for interceptors. They never wait, so both APIs share them."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext

from .._base._lifetime import NodeBase
from .._channels._channels import Message
from .._queue._queue_calls import ItemBase
from .._tracing._interceptors import Interception, Interceptor, Operation

_NOT_INTERCEPTED = nullcontext()


class Intercepting(NodeBase):
    def intercept(self, *interceptors: Interceptor) -> None:
        """Adds interceptors to this node's later operations and handler runs. The first one is the outermost."""
        for interceptor in interceptors:
            if not callable(interceptor):
                raise TypeError(f"an interceptor is {type(interceptor).__name__}; it must be callable")
        self._interceptors += interceptors

    def processing(self, message: Message | ItemBase) -> AbstractContextManager[None]:
        """Runs a `with` block under the interceptors, as the handler of a message or of an item from `take`."""
        if not isinstance(message, (Message, ItemBase)):
            raise TypeError(f"message is {type(message).__name__}; it must come from a subscription or a queue")
        if not self._interceptors:
            return _NOT_INTERCEPTED
        if isinstance(message, ItemBase):
            return Interception(self, message._operation())
        return Interception(self, Operation("subscriber", message.channel, message.headers, message.publisher))
