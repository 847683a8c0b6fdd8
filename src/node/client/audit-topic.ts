/**
 * Writes a node's audit records to a topic as JSON, through a client embedded in the node. A record that the topic
 * rejects or is slow to acknowledge goes to the node's log, so that it survives a full buffer and a crash.
 */
import { utf8 } from '../../base/bytes.ts'
import { producerDefaults } from '../../config/client-defaults.ts'
import { type Audit, type AuditRecord, type OpenAudit } from '../../ports/security/audit.ts'
import { Admin } from '../../client/admin/admin.ts'
import { type ClientPorts, ClusterView } from '../../client/cluster/cluster-view.ts'
import { SluiceError } from '../../client/errors.ts'
import { embeddedPorts, localAddress } from './local-transport.ts'
import { Producer } from '../../client/producer/producer.ts'

const bufferBytesMax = 4 * 1024 * 1024
const closeMsMax = 1000
const connectTimeoutMs = 10_000
const requestTimeoutMs = 30_000
/** How long a record may exist only in memory. */
const unloggedMsMax = 5000

export function auditTopic(topic: string, ports: ClientPorts): OpenAudit {
  return (listen) => {
    const cluster = new ClusterView(embeddedPorts(listen, ports), {
      clientId: `audit of node ${listen.nodeId}`,
      bootstrap: [localAddress],
      connectTimeoutMs,
    })
    return new AuditTopic(topic, cluster)
  }
}

class AuditTopic implements Audit {
  readonly #topic: string
  readonly #cluster: ClusterView
  readonly #admin: Admin
  readonly #producer: Producer
  #topicCreated: Promise<void> | undefined

  constructor(topic: string, cluster: ClusterView) {
    this.#topic = topic
    this.#cluster = cluster
    this.#admin = new Admin(cluster, requestTimeoutMs)
    this.#producer = new Producer(cluster, { ...producerDefaults, bufferBytesMax })
  }

  record(line: AuditRecord): void {
    const { clock, telemetry } = this.#cluster.ports
    let isLogged = false
    const log = (cause?: unknown): void => {
      if (!isLogged)
        telemetry.log('warn', 'audit-records-lost', { topic: this.#topic, line, cause })
      isLogged = true
    }
    const timer = clock.after(unloggedMsMax, log)
    this.#write(line)
      .finally(() => {
        timer.cancel()
      })
      .catch(log)
  }

  async close(): Promise<void> {
    await this.#producer.close({ timeoutMs: closeMsMax }).catch(() => undefined)
    await this.#cluster.close()
  }

  async #write(entry: AuditRecord): Promise<void> {
    this.#topicCreated ??= this.#create()
    await this.#topicCreated
    await this.#producer.send(this.#topic, {
      key: entry.principal,
      value: utf8(JSON.stringify(entry)),
    })
  }

  async #create(): Promise<void> {
    try {
      await this.#admin.createTopic(this.#topic, { partitions: 1 })
    } catch (cause) {
      if (cause instanceof SluiceError && cause.code === 'TOPIC_ALREADY_EXISTS') return
      // The next audit record retries the creation.
      this.#topicCreated = undefined
      throw cause
    }
  }
}
