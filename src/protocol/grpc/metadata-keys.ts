/** The gRPC metadata keys that carry the Hello exchange of a unary call, the SASL session and the call ID. */

/** The client's serialized Hello. */
export const helloKey = 'sluice-hello-bin'

/** The server's serialized response to the Hello. */
export const helloResponseKey = 'sluice-hello-answer-bin'

/** The reason why the server rejected the Hello, in UTF-8. */
export const helloRejectionKey = 'sluice-hello-refusal-bin'

/** The session ID of a client that has authenticated on this connection. */
export const sessionKey = 'sluice-session'

/** Lets a client find the HTTP/2 stream of its own call. Servers ignore it. */
export const callIdKey = 'sluice-call-id'

/** The timeout of a unary call in ms, if it limits only the handling and not the transfer of the response. */
export const handlingTimeoutKey = 'sluice-handling-timeout-ms'
