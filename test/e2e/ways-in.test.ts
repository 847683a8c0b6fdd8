/**
 * Authentication closes every way in: each port, route, open session and file of a cluster that sets nothing but its
 * listeners' protocol and the nodes' password. The rows come from the product's own lists of APIs, route families and
 * settings, and from the files on disk, so a new entry is covered without a new row or fails for the lack of one.
 */
// @module-tag release
import { once } from 'node:events'
import {
  chmodSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client as GrpcClient, credentials, Metadata } from '@grpc/grpc-js'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Client, serde, type SluiceError } from '../../src/app/sdk/index.ts'
import { StreamsApp, StreamsBuilder } from '../../src/features/streams/sdk/index.ts'
import { families } from '../../src/app/web/web.ts'
import { utf8 } from '../../src/base/bytes.ts'
import { controllerKafkaApis, kafkaApis } from '../../src/protocol/kafka/core/apis/table.ts'
import { fetchApi } from '../../src/protocol/kafka/core/schemas/log.ts'
import {
  saslAuthenticateApi,
  saslHandshakeApi,
} from '../../src/protocol/kafka/core/schemas/security.ts'
import { mappings } from '../../src/protocol/grpc/mapping/table.ts'
import { messageCodec } from '../../src/protocol/grpc/mapping/shape-codec.ts'
import { sluice } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { TestKafkaClient } from '../unit/protocol/kafka/test-kafka-client.ts'

const password = 'secret'
const polling = { timeout: 60_000, interval: 100 }
const remote = { 'x-forwarded-for': '192.0.2.1' }
const basic = (user: string): string => `Basic ${btoa(`${user}:${password}`)}`
const portOf = (address?: string | null): number => Number(address?.split(':')[1])

/** Readable by all, unlike a plain temporary directory, which would hide its contents. */
const shared = mkdtempSync(join(tmpdir(), 'sluice-ways-in-'))
chmodSync(shared, 0o755)
const store = join(shared, 'store')

let running: TemporaryCluster
let admin: Client
/** Node 1 leads the topics that the sessions read. */
let node: { readonly grpc: string; readonly quorum: string; readonly http: string }

beforeAll(async () => {
  running = await startTemporaryCluster({
    set: [
      'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      `sasl.jaas.config=ScramLoginModule required username="admin" password="${password}";`,
      'sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN',
      'http.plaintext.auth.enable=true',
      `remote.log.storage.url=file://${store}`,
      'backup.topics=payroll',
      'backup.interval.ms=2000',
      'offsets.topic.num.partitions=1',
      longFetchTimeout,
    ],
  })
  node = running.status.nodes[0] as typeof node
  admin = clientOf('admin')
  await admin.admin.createTopic('payroll', { assignments: [[1, 2, 3]] })
  await admin.producer().send('payroll', { value: 'salary-of-ann' })
  for (const user of ['guest', 'monitor']) await admin.admin.users.set(user, password)
  await admin.admin.acls.add([
    { principal: 'User:monitor', operation: 'describe', resourceType: 'cluster', name: '*' },
  ])
  await waitForMetadata(admin)
}, 240_000)

afterAll(async () => {
  await admin.close()
  await running[Symbol.asyncDispose]()
  rmSync(shared, { recursive: true, force: true })
})

function clientOf(username: string): Client {
  return new Client({ bootstrap: running.bootstrap, sasl: { username, password } })
}

async function http(path: string, headers = {}, init: RequestInit = {}): Promise<Response> {
  return fetch(`http://${node.http}${path}`, { headers, ...init })
}

async function statusOf(path: string, headers = {}, method = 'GET'): Promise<number> {
  const response = await http(path, headers, { method })
  await response.arrayBuffer()
  return response.status
}

describe('ports', () => {
  test('no Kafka API responds before authentication, except those that authenticate', async () => {
    const responding: string[] = []
    for (const [address, apis] of [
      [node.grpc, kafkaApis],
      [node.quorum, controllerKafkaApis],
    ] as const)
      for (const { schema } of apis) {
        if (/^(ApiVersions|Sasl)/.test(schema.name)) continue
        await using peer = await TestKafkaClient.connect(portOf(address))
        const closed = new Promise((resolve) => peer.socket.once('close', resolve))
        peer.send(schema, Number.parseInt(schema.versions, 10), 1, emptyOf(schema.request))
        if ((await Promise.race([closed, peer.frame()])) instanceof Uint8Array)
          responding.push(schema.name)
      }
    expect(responding).toEqual([])
  })

  test('no gRPC API is served without credentials, on either port', async () => {
    const served: string[] = []
    for (const address of [node.grpc, node.quorum]) {
      const grpc = new GrpcClient(address, credentials.createInsecure())
      const paths = Object.values(mappings).flatMap(({ kind, service, method }) =>
        kind === 'unary' ? `/${service}/${method}` : [],
      )
      for (const path of [...paths, '/sluice.v1.Log/Publish']) {
        const text = await new Promise<string>((resolve) => {
          grpc.makeUnaryRequest(path, same, same, Buffer.alloc(0), (error, bytes) => {
            resolve(error?.message ?? String(bytes))
          })
        })
        if (!/requires authentication|UNIMPLEMENTED|does not serve/.test(text))
          served.push(`${path}: ${text}`)
      }
      grpc.close()
    }
    expect(served).toEqual([])
  })

  test('ACLs are on, and the nodes’ user is a super user', async () => {
    await using guest = clientOf('guest')
    await expect(guest.admin.describeTopic('payroll')).rejects.toMatchObject({
      code: 'TOPIC_AUTHORIZATION_FAILED',
    })
    await expect(guest.admin.users.set('ann', 'mine')).rejects.toMatchObject({
      code: 'CLUSTER_AUTHORIZATION_FAILED',
    })
    const env = { SLUICE_USER: 'admin', SLUICE_PASSWORD: password }
    const { stdout } = await sluice(['doctor', '--bootstrap', running.bootstrap], { env })
    expect(stdout).not.toContain('Not secure')
  })
})

describe('routes', () => {
  test('a remote caller without credentials gets only the health checks', async () => {
    const routes = (await Promise.all(families.map(async ({ load }) => load()))).flatMap(
      (family) => family.routes,
    )
    expect(routes.map(({ path }) => path)).toContain('/metrics')
    for (const { method, path } of routes)
      expect([401, 403], path).toContain(
        await statusOf(path.replaceAll(/\{\w+\}/g, '1'), remote, method),
      )
    for (const path of ['/livez', '/readyz']) expect(await statusOf(path, remote)).toBe(200)
  })

  test('/metrics is for local callers, and for users who may describe the cluster', async () => {
    expect(await (await http('/metrics')).text()).toContain('payroll')
    expect(await statusOf('/metrics', { ...remote, authorization: basic('guest') })).toBe(403)
    const response = await http('/metrics', { ...remote, authorization: basic('monitor') })
    expect(response.headers.get('content-type')).toMatch(/^text\/plain/)
    expect(await response.text()).toContain('payroll')
  })
})

/** What an open session has received, and whether the node has ended it. */
interface Session {
  readonly received: () => string
  readonly hasEnded: () => boolean
}

/** Opens a session that reads `topic` from its start. */
type Open = (user: string, topic: string, stack: AsyncDisposableStack) => Session | Promise<Session>

/** A session whose loop ends, or throws, when the node has ended it. */
function sessionOf(loop: (receive: (text: string) => void) => Promise<unknown>): Session {
  let [received, hasEnded] = ['', false]
  const end = (): boolean => (hasEnded = true)
  loop((text) => (received += text)).then(end, end)
  return { received: () => received, hasEnded: () => hasEnded }
}

function isAuthenticationError(cause: unknown): Promise<never> | undefined {
  const isExpected = (cause as SluiceError).code === 'SASL_AUTHENTICATION_FAILED'
  return isExpected ? undefined : new Promise<never>(() => undefined)
}

async function consoleSession(user: string): Promise<string> {
  const response = await http('/api/v1/session', { authorization: basic(user) }, { method: 'POST' })
  return `Session ${((await response.json()) as { token: string }).token}`
}

const streamingSessions: Readonly<Record<string, Open>> = {
  'SDK consumer': (user, topic, stack) => {
    const records = stack.use(clientOf(user)).consumer({ from: 'earliest' }).subscribe(topic)
    return sessionOf(async (receive) => {
      try {
        for await (const { value = utf8('') } of records) receive(Buffer.from(value).toString())
      } catch (cause) {
        await isAuthenticationError(cause)
      }
    })
  },
  'gRPC Subscribe': (user, topic, stack) => {
    const grpc = new GrpcClient(node.grpc, credentials.createInsecure())
    stack.defer(() => {
      grpc.close()
    })
    const metadata = new Metadata()
    metadata.set('authorization', basic(user))
    const request = messageCodec('log', 'SubscribeRequest').serialize({ topic, fromOffset: 0 })
    const path = '/sluice.v1.Log/Subscribe'
    const call = grpc.makeServerStreamRequest(path, same, same, request, metadata)
    return sessionOf(async (receive) => {
      for await (const bytes of call) receive(String(bytes))
    })
  },
  'Kafka fetch that waits': async (user, topic, stack) => {
    const peer = stack.use(await TestKafkaClient.connect(portOf(node.grpc)))
    peer.send(saslHandshakeApi, 1, 1, { mechanism: 'PLAIN' })
    await peer.next()
    peer.send(saslAuthenticateApi, 2, 2, { authBytes: utf8(`\0${user}\0${password}`) })
    await peer.next()
    const closed = once(peer.socket, 'close')
    return sessionOf(async (receive) => {
      for (let fetchOffset = 0; ; fetchOffset++) {
        const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1e6 }]
        const request = { maxWaitMs: 30_000, minBytes: 1, topics: [{ topic, partitions }] }
        peer.send(fetchApi, 5, 3, request as never)
        const frame = await Promise.race([closed, peer.frame()])
        if (!(frame instanceof Uint8Array)) return
        receive(Buffer.from(frame).toString())
      }
    })
  },
  'console tail': async (user, topic, stack) => {
    const abort = new AbortController()
    stack.defer(() => {
      abort.abort()
    })
    const { body } = await http(
      `/api/v1/topics/${topic}/records?follow=true&from=earliest`,
      { authorization: await consoleSession(user) },
      { signal: abort.signal },
    )
    return sessionOf(async (receive) => {
      for await (const bytes of body ?? []) receive(Buffer.from(bytes).toString())
    })
  },
}

/** By the first path segment of each route family: a request that the user may make. */
const familyPaths: Readonly<Record<string, string>> = {
  api: '/api/v1/topics',
  iceberg: '/iceberg/v1/namespaces',
  metrics: '/metrics',
  debug: '/debug/nothing',
  subjects: '/schemas/types',
}

const tokenSessions: Readonly<Record<string, (user: string) => string | Promise<string>>> = {
  password: basic,
  'console session': consoleSession,
  'catalog token': async (user) => {
    const body = `grant_type=client_credentials&client_id=${user}&client_secret=${password}`
    const response = await http('/iceberg/v1/oauth/tokens', {}, { method: 'POST', body })
    return `Bearer ${((await response.json()) as { access_token: string }).access_token}`
  },
}

describe('sessions', () => {
  const revocations: Readonly<Record<string, (user: string) => Promise<unknown>>> = {
    removed: async (user) => admin.admin.users.remove(user),
    changed: async (user) => admin.admin.users.set(user, 'another'),
  }

  test.each(Object.entries(revocations))(
    'every session of a user ends when it is %s, and gets no later record',
    async (user, revoke) => {
      await using stack = new AsyncDisposableStack()
      const topic = `of-${user}`
      const principal = `User:${user}`
      await admin.admin.createTopic(topic, { assignments: [[1]] })
      await admin.admin.users.set(user, password)
      await admin.admin.acls.add([
        { principal, operation: 'read', resourceType: 'topic', name: topic },
        { principal, operation: 'alter', resourceType: 'cluster', name: '*' },
      ])
      const producer = stack.use(admin.producer())
      await producer.send(topic, { value: 'written-before' })
      await waitForMetadata(admin)
      const sessions = new Map<string, Session>()
      for (const [name, open] of Object.entries(streamingSessions)) {
        const session = await open(user, topic, stack)
        await expect
          .poll(session.received, { ...polling, message: name })
          .toContain('written-before')
        sessions.set(name, session)
      }
      const tokens = new Map<string, string>()
      for (const [name, open] of Object.entries(tokenSessions)) tokens.set(name, await open(user))
      const statuses = async (): Promise<ReadonlySet<number>> => {
        const found = new Set<number>()
        for (const authorization of tokens.values())
          for (const { roots } of families) {
            const [root = ''] = roots
            const path = familyPaths[root] ?? expect.fail(`no request for /${root}`)
            found.add(await statusOf(path, { authorization, ...(root !== 'debug' && remote) }))
          }
        return found
      }
      expect(await statuses()).toEqual(new Set([200, 404]))
      const idle = stack.use(clientOf(user))
      await idle.admin.users.list()

      await revoke(user)
      await waitForMetadata(admin)
      await producer.send(topic, { value: 'written-after' })
      for (const [name, session] of sessions) {
        await expect.poll(session.hasEnded, { ...polling, message: name }).toBe(true)
        expect(session.received(), name).not.toContain('written-after')
      }
      expect(await statuses()).toEqual(new Set([401]))
      await expect(idle.admin.users.set(user, password)).rejects.toMatchObject({
        code: 'SASL_AUTHENTICATION_FAILED',
      })

      // The old password is valid again, but the old tokens are not.
      await admin.admin.users.set(user, password)
      await waitForMetadata(admin)
      for (const [name, authorization] of tokens)
        expect(await statusOf('/api/v1/topics', { authorization }), name).toBe(
          name === 'password' ? 200 : 401,
        )
    },
    180_000,
  )

  test('a client whose password is set again continues, and the nodes are never logged out', async () => {
    await using monitor = clientOf('monitor')
    await monitor.admin.describeQuorum()
    await admin.admin.users.set('monitor', password)
    await admin.admin.users.set('admin', 'stored')
    await using stored = new Client({
      bootstrap: running.bootstrap,
      sasl: { username: 'admin', password: 'stored' },
    })
    await waitForMetadata(admin)
    await stored.admin.users.remove('admin')
    await waitForMetadata(admin)
    await monitor.admin.describeQuorum()
    await admin.producer().send('payroll', { value: 'replicated' })
    await expect(stored.admin.users.list()).rejects.toMatchObject({
      code: 'SASL_AUTHENTICATION_FAILED',
    })
  })
})

describe('files', () => {
  const below = (directory: string): readonly string[] =>
    readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((at) => join(directory, at))
  const modeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.mode ?? 0
  const openAmong = (paths: readonly string[]): readonly string[] =>
    paths.filter((path) => (modeOf(path) & 0o077) !== 0)
  const reopen = (paths: readonly string[]): void => {
    for (const path of paths) chmodSync(path, statSync(path).isFile() ? 0o644 : 0o755)
  }

  test('records, metadata and backups are private, also those of an older release, and tables are not', async () => {
    const { clusterId } = await admin.admin.describeCluster()
    const [ofCluster, tables] = [join(store, clusterId), join(store, clusterId, 'iceberg')]
    await admin.admin.alterConfig(
      { type: 'topic', name: 'payroll' },
      { 'sluice.iceberg.mode': 'bytes' },
    )
    await admin.admin.tables.flush('payroll')
    const hasRecord = (path: string): boolean =>
      statSync(path).isFile() && readFileSync(path, 'latin1').includes('salary-of-ann')
    await expect.poll(() => below(join(ofCluster, 'backups')).some(hasRecord), polling).toBe(true)
    await running.cluster.down()
    const paths = [
      ...running.status.nodes
        .flatMap(({ dir }) => [join(dir, 'data'), join(dir, 'metadata')])
        .flatMap((directory) => [directory, ...below(directory)]),
      ...below(ofCluster).filter((path) => !path.startsWith(tables)),
    ]
    expect(openAmong(paths)).toEqual([])
    const published = [store, ofCluster, tables, ...below(tables)]
    writeFileSync(join(shared, 'plain'), '')
    const readable = modeOf(join(shared, 'plain')) & 0o044
    const hidden = (): readonly string[] =>
      published.filter((path) => (modeOf(path) & 0o044) !== readable)
    expect(hidden()).toEqual([])

    reopen(paths)
    expect((await sluice(['cluster', 'up', '--dir', running.dir])).status).toBe(0)
    expect(openAmong(paths)).toEqual([])
    expect(hidden()).toEqual([])
  }, 240_000)

  test('the state directory of a Streams application is private, also an existing one', async () => {
    const stateDir = join(shared, 'state')
    const directory = join(stateDir, 'counter')
    const run = async (): Promise<void> => {
      const builder = new StreamsBuilder()
      builder
        .stream(admin.topic('names', { key: serde.string, value: serde.string }))
        .groupByKey()
        .count({ store: 'counts' })
      const options = { applicationId: 'counter', stateDir }
      await using app = new StreamsApp(admin, builder.build(), options)
      await app.start()
      await expect.poll(async () => app.store('counts').get('ann'), polling).toBe(1)
      expect(openAmong([directory])).toEqual([])
    }
    await admin.admin.createTopic('names', { partitions: 1 })
    await admin.producer().send('names', { key: 'ann', value: 'x' })
    await run()
    expect(openAmong(below(directory))).toEqual([])
    reopen([directory, ...below(directory)])
    await run()
    expect(openAmong(below(directory))).toEqual([])
  }, 240_000)
})

function same(bytes: Buffer): Buffer {
  return bytes
}

/** The smallest request of a Kafka API. */
function emptyOf(fields: object): object {
  const valueOf = (field: unknown): unknown => {
    if (!Array.isArray(field))
      return 'each' in (field as object) ? [] : emptyOf((field as { fields: object }).fields)
    const [type] = field as [string]
    if (type.startsWith('[]')) return []
    const values: Record<string, unknown> = {
      string: '',
      bool: false,
      uuid: 'A'.repeat(22),
      bytes: new Uint8Array(0),
    }
    return values[type] ?? 0
  }
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, valueOf(field)]))
}
