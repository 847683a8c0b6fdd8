/** Intercepts the requests between clients and brokers, so that a scenario can record them or inject faults. */
import { Channel, type Transport } from '../../../../src/ports/transport.ts'

/** Wraps a transport, so that the requests of each channel go through the function that `requestOf` returns for it. */
export function wrapRequests(
  transport: Transport,
  requestOf: (channel: Channel) => Channel['request'],
): Transport {
  return {
    probe: async (...to) => transport.probe(...to),
    connect: (to) => {
      const channel = transport.connect(to)
      return Channel.from(channel, requestOf(channel))
    },
  }
}
