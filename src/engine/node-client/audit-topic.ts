/**
 * Writes a node's audit records to a topic as JSON, through a client embedded in the node. Records that overflow the
 * buffer while the cluster accepts no writes are lost, and their count is logged.
 */
import { utf8 } from '../../base/bytes.ts'
import { producerDefaults } from '../../core/config/client-defaults.ts'
import { type Audit, type AuditRecord, type OpenAudit } from '../ports/security/audit.ts'
import { Admin } from '../client/admin/admin.ts'
import { type ClientPorts, ClusterView } from '../client/cluster/cluster-view.ts'
import { SluiceError } from '../client/errors.ts'
import { embeddedPorts, localAddress } from './local-transport.ts'
import { Producer } from '../client/producer/producer.ts'

const bufferBytesMax = 4 * 1024 * 1024
const closeMsMax = 1000
const connectTimeoutMs = 10_000
const requestTimeoutMs = 30_000
/** Minimum interval between log entries about lost audit records. */
const reportMs = 60_000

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
  #lostCount = 0
  #reportedAtMs = -Infinity

  constructor(topic: string, cluster: ClusterView) {
    this.#topic = topic
    this.#cluster = cluster
    this.#admin = new Admin(cluster, requestTimeoutMs)
    this.#producer = new Producer(cluster, { ...producerDefaults, bufferBytesMax })
  }

  record(entry: AuditRecord): void {
    this.#write(entry).catch((cause: unknown) => {
      this.#reportLoss(cause)
    })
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

  #reportLoss(cause: unknown): void {
    this.#lostCount += 1
    const nowMs = this.#cluster.ports.clock.nowMs()
    if (nowMs - this.#reportedAtMs < reportMs) return
    this.#reportedAtMs = nowMs
    const lostCount = this.#lostCount
    this.#cluster.ports.telemetry.log('error', 'audit-lines-lost', {
      topic: this.#topic,
      lostCount,
      cause,
    })
  }
}
