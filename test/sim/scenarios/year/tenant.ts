/**
 * One short-lived user of the `year` scenario. It uses each feature under names that no other tenant has, so whatever
 * a node keeps per name adds up. What can expire is deleted by only some tenants, and some tenants' clients crash.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type ScramCredential } from '../../../../src/protocol/core/security/scram.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { CoordinatorClient } from '../../../../src/client/cluster/coordinator-client.ts'
import { requestAnyBroker } from '../../../../src/client/cluster/request-any-broker.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic, type TopicHandle } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { dayMs, type YearCluster } from './year-cluster.ts'

export interface TenantDeps {
  readonly cluster: YearCluster
  /** The one client that lives all year. */
  readonly operator: PortableClient
  readonly random: Random
}

const configs = {
  events: {},
  state: { 'cleanup.policy': 'compact' },
  archive: { 'remote.storage.enable': 'true', 'local.retention.ms': '0', 'retention.ms': '-1' },
  jobs: {},
  table: { 'sluice.iceberg.mode': 'string' },
} as const
const recordCount = 4
const noDeadline = { atMs: Infinity }

export class Tenant {
  readonly #deps: TenantDeps
  readonly #name: string

  constructor(deps: TenantDeps, name: string) {
    this.#deps = deps
    this.#name = name
  }

  async run(): Promise<void> {
    const { cluster, operator, random } = this.#deps
    const name = this.#name
    const { admin } = operator
    for (const [kind, config] of Object.entries(configs))
      await admin.createTopic(`${name}-${kind}`, { partitions: 1, config })
    const key = new Uint8Array(32)
    await this.#alterUser({ salt: key, iterations: 4096, storedKey: key, serverKey: key })
    await admin.acls.add([
      { resourceType: 'topic', name, principal: `User:${name}`, operation: 'read' },
    ])
    await admin.quotas.set({ clientId: name }, { producer_byte_rate: 1_000_000 })
    const { client, machine } = cluster.newClient(name)
    await this.#produce(client)
    await admin.tables.flush(`${name}-table`)
    await Promise.all([
      this.#consume(client),
      this.#work(client),
      this.#count(client),
      this.#joinClassicGroup(client),
    ])
    if (random.chance(0.5)) await client.close()
    else await this.#leaveTransactionOpen(client)
    machine.kill()
  }

  /** Deletes what never expires, and sometimes what does. */
  async remove(): Promise<void> {
    const { operator, random } = this.#deps
    const { admin } = operator
    const name = this.#name
    await admin.schedules.remove(this.#topic('jobs'), name)
    for (const { scheduleId } of await admin.scheduled.list(this.#topic('jobs')))
      await admin.scheduled.cancel(scheduleId)
    await admin.queues.setLimits(`${name}-workers`, { keyRateLimit: null })
    await admin.groups.delete(`${name}-workers`)
    const deletesGroups = random.chance(0.5)
    for (const { groupId } of deletesGroups ? await admin.groups.list() : [])
      if (groupId.startsWith(`${name}-`)) await admin.groups.delete(groupId)
    for (const each of await admin.listTopics())
      if (each.name.startsWith(`${name}-`)) await admin.deleteTopic(each.name)
    // A table outlives its topic.
    for (const table of await admin.tables.list())
      if (table.topic === `${name}-table`) await admin.tables.delete(table.name)
    await admin.quotas.set({ clientId: name }, { producer_byte_rate: undefined })
    await admin.acls.remove({ principal: `User:${name}` })
    await this.#alterUser(undefined)
  }

  async #produce(client: PortableClient): Promise<void> {
    const producer = client.producer({ lingerMs: 0 })
    const [state, jobs] = [this.#topic('state'), this.#topic('jobs')]
    for (let index = 0; index < recordCount; index++) {
      await producer.send(state, { key: 'key', value: String(index) })
      await producer.send(this.#topic('archive'), { value: String(index) })
      await producer.send(this.#topic('table'), { value: String(index) })
      await producer.send(jobs, { key: String(index), value: index === 0 ? 'fail' : 'work' })
    }
    await producer.send(jobs, { value: 'due', delayMs: 3 * dayMs, deduplicationId: this.#name })
    await producer.send(jobs, { value: 'cancelled', delayMs: 300 * dayMs })
    await client.admin.schedules.upsert(jobs, this.#name, { everyMs: 7 * dayMs, value: 'weekly' })
    await client.producer({ transactionalId: this.#name }).transaction(async (transaction) => {
      for (let index = 0; index < recordCount; index++)
        await transaction.send(this.#topic('events'), { key: String(index), value: 'event' })
    })
  }

  /** The consumer stays open, so a crash leaves its member behind. */
  async #consume(client: PortableClient): Promise<void> {
    const consumer = client.consumer({ group: `${this.#name}-readers`, from: 'earliest' })
    let count = 0
    for await (const _ of consumer.subscribe(this.#topic('events')))
      if (++count === recordCount) break
  }

  /** One job is retried through the retry topic, and then dead-lettered. The starts of each key are stored for a day. */
  async #work(client: PortableClient): Promise<void> {
    const stop = new AbortController()
    await client.admin.queues.setLimits(`${this.#name}-workers`, {
      keyRateLimit: { max: 10, intervalMs: dayMs },
    })
    const queue = client.queue(this.#topic('jobs'), {
      group: `${this.#name}-workers`,
      from: 'earliest',
    })
    let attemptCount = 0
    const running = queue.run(
      ({ value }) => {
        attemptCount += 1
        if (value === 'fail') throw new Error('this job always fails')
        return 'done'
      },
      {
        signal: stop.signal,
        results: true,
        retry: { attempts: 2, backoff: { initialMs: 100, maxMs: 100 } },
      },
    )
    const worked = this.#deps.cluster.until('the jobs', () => attemptCount > recordCount)
    await Promise.race([running, worked])
    stop.abort()
    await running
  }

  async #count(client: PortableClient): Promise<void> {
    const builder = new StreamsBuilder()
    let count = 0
    builder
      .stream(this.#topic('events'))
      .groupByKey()
      .count({ store: 'counts' })
      .toStream()
      .foreach(() => {
        count += 1
      })
    const options = { applicationId: `${this.#name}-app`, guarantee: 'exactly-once' } as const
    await using app = new StreamsApp(client, builder.build(), options)
    await app.start()
    await this.#deps.cluster.until('the counts', () => count >= recordCount)
  }

  /** The SDK has no classic protocol. This member never syncs, so its session expires. */
  async #joinClassicGroup(client: PortableClient): Promise<void> {
    const groupId = `${this.#name}-classic`
    const request = {
      groupId,
      memberId: '',
      sessionTimeoutMs: 6000,
      rebalanceTimeoutMs: 1000,
      protocolType: 'connect',
      protocols: [{ name: 'any', metadata: new Uint8Array() }],
      isMemberIdRequired: false,
      canSkipAssignment: false,
    }
    const coordinator = new CoordinatorClient(client.connection(), { type: 'group', key: groupId })
    const outcome = await coordinator.request('join-group', request, noDeadline)
    if (!outcome.ok) throw new Error(outcome.message)
  }

  async #leaveTransactionOpen(client: PortableClient): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      client
        .producer({ transactionalId: `${this.#name}-crashed`, lingerMs: 0 })
        .transaction(async (transaction) => {
          await transaction.send(this.#topic('events'), { value: 'never committed' })
          resolve()
          await new Promise(() => undefined)
        })
        .catch(reject)
    })
  }

  /** The simulator cannot hash passwords, so it sends the credential that a client would derive. */
  async #alterUser(credential: ScramCredential | undefined): Promise<void> {
    const change = { name: this.#name, mechanism: 'SCRAM-SHA-256' } as const
    const changes = [{ ...change, ...(credential && { credential }) }]
    const connection = this.#deps.operator.connection()
    const options = { deadline: noDeadline }
    const { users } = await requestAnyBroker(connection, 'alter-users', { changes }, options)
    if (users[0]?.error !== undefined) throw new Error(users[0].error.message)
  }

  #topic(kind: keyof typeof configs): TopicHandle<string, string> {
    return topic(`${this.#name}-${kind}`, { key: serde.string, value: serde.string })
  }
}
