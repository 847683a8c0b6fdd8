/**
 * Opens real TCP listeners for the brokers of a test cluster, so that external gRPC and Kafka clients can connect.
 * Inter-broker traffic stays in memory. Loaded only with `ports: 'auto'`.
 */
import { settings } from '../config/settings.ts'
import { SocketListeners } from '../protocol/listener/listeners.ts'
import { GrpcTransport } from '../protocol/grpc/client/transport.ts'
import { systemPasswords } from '../host/system/security/system-passwords.ts'
import { partitionLeaders } from '../node/client/partition-leader-client.ts'
import { type Ports } from '../ports/ports.ts'
import { type Listener, type ListenOptions } from '../ports/transport.ts'
import { type ClusterNode } from './sim/sim-cluster.ts'
import { type SimProcess } from './sim/runtime/sim-process.ts'
import { publicListener } from './cluster-plan.ts'

/** The TCP port of each broker, which it keeps across restarts. */
export class RealPorts {
  readonly #ports = new Map<number, number>()
  #closing: Promise<unknown> = Promise.resolve()

  /** The bootstrap addresses, ordered by broker ID. */
  bootstrap(): string {
    const byBroker = [...this.#ports].toSorted(([one], [other]) => one - other)
    return byBroker.map(([, port]) => `127.0.0.1:${port}`).join(',')
  }

  /** The ports of a node's next incarnation, with the public listener on a real socket. */
  portsFor(
    { planned, settings: nodeSettings }: ClusterNode,
    process: SimProcess,
    ports: Ports,
  ): Ports {
    const { clock, telemetry, compressor } = ports
    const transport = new GrpcTransport({ clock, telemetry })
    const listeners = new SocketListeners({
      clock,
      telemetry,
      messageBytesMax: settings['message.max.bytes'].max,
      heldBytesMax: nodeSettings['socket.memory.max.bytes'],
      pubSub: { openLeaders: partitionLeaders({ ...ports, transport }), compressor },
    })
    const listen = async (options: ListenOptions): Promise<Listener> => {
      await this.#closing
      const port = this.#ports.get(planned.id) ?? 0
      const listener = await listeners.listen({
        ...options,
        endpoint: { ...options.endpoint, port },
      })
      this.#ports.set(planned.id, listener.endpoint.port)
      const close = (): void => {
        this.#closing = Promise.all([this.#closing, listener.close({ graceMs: 0 })])
      }
      if (process.isAlive) process.whenKilled(close)
      else close()
      return listener
    }
    return {
      ...ports,
      passwords: systemPasswords,
      listeners: {
        listen: async (options) =>
          options.endpoint.listener === publicListener
            ? listen(options)
            : ports.listeners.listen(options),
      },
    }
  }

  /** Resolves when the TCP ports of killed brokers are free again. */
  async closed(): Promise<void> {
    await this.#closing
  }
}
