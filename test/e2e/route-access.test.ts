/**
 * Authentication, authorization, auditing and secrets of every HTTP route, on real processes. The rows come from the node's own route
 * tables, so a new route is tested without a new row, and is expected to deny a user without ACLs unless it is listed here.
 */
import { randomBytes } from 'node:crypto'
import { appendFile } from 'node:fs/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { Client, serde } from '../../src/app/sdk/index.ts'
import { families } from '../../src/app/web/web.ts'
import { type EndpointName } from '../../src/protocol/http/core/endpoints.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { freePort } from '../processes/free-port.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'

const secret = 'sEcReTmArK'
const polling = { timeout: 60_000, interval: 200 }
const proxied = { 'x-forwarded-for': '192.0.2.1' }
const as = (user: string): Record<string, string> => ({
  authorization: `Basic ${btoa(`${user}:${secret}`)}`,
})
const security = [
  `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${secret}";`,
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
]
const login = { username: 'admin', password: secret }

let secured: TemporaryCluster
let admin: Client

beforeAll(async () => {
  const set = [
    ...security,
    longFetchTimeout,
    'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    'super.users=User:admin',
    'listener.name.client.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
    'sasl.oauthbearer.jwks.endpoint.url=file:///nonexistent/keys.json',
    'sasl.oauthbearer.expected.audience=sluice',
    // This has no effect, because every listener requires authentication.
    'http.anonymous.enable=true',
    'audit.log.topic=audit',
    'offsets.topic.num.partitions=2',
    'broker.processes=2',
    'broker.processes.port.step=0',
  ]
  secured = await startTemporaryCluster({ nodeCount: 1, set })
  admin = new Client({ bootstrap: secured.bootstrap, sasl: login, requestTimeoutMs: 60_000 })
  await admin.admin.createTopic('hidden', { assignments: [[1001]] })
  await admin.admin.groups.resetOffsets('hidden', 'earliest', { topic: 'hidden' })
  await admin.admin.alterConfig(
    { type: 'topic', name: 'hidden' },
    { 'sluice.iceberg.mode': 'bytes' },
  )
  await admin.admin.tables.flush('hidden')
  await admin.admin.schemas.register('hidden-value', { text: '"string"' })
  for (const user of ['nobody', 'viewer', 'limited']) await admin.admin.users.set(user, secret)
  await admin.admin.acls.add([
    { principal: 'User:viewer', operation: 'describe', resourceType: 'cluster', name: '*' },
    { principal: 'User:viewer', operation: 'describe', resourceType: 'group', name: '*' },
    { principal: 'User:limited', operation: 'write', resourceType: 'topic', name: '*' },
  ])
  await admin.admin.quotas.set({ user: 'limited' }, { producer_byte_rate: 20_000 })
  await waitForMetadata(admin)
})

afterAll(async () => {
  await admin.close()
  await secured[Symbol.asyncDispose]()
})

const acl = {
  principal: 'User:nobody',
  permission: 'allow',
  operation: 'read',
  resourceType: 'topic',
  patternType: 'literal',
  name: 'hidden',
  host: '*',
}
const bodies: Partial<Record<EndpointName, object>> = {
  'POST /topics': { name: 'hidden' },
  'POST /topics/{topic}/partitions': { partitions: 2 },
  'PATCH /topics/{topic}/config': { 'retention.ms': '1' },
  'POST /topics/{topic}/records': { records: [{ value: 'x' }] },
  'POST /topics/{topic}/queue/retry': { all: true },
  'POST /topics/{topic}/queue/delete': { all: true },
  'PUT /topics/{topic}/schedules': { name: 'a', everyMs: 60_000, value: '"x"' },
  'PATCH /topics/{topic}/schedules': { name: 'a' },
  'POST /topics/{topic}/schedules/pause': { name: 'a' },
  'POST /topics/{topic}/schedules/resume': { name: 'a' },
  'POST /topics/{topic}/schedules/run': { name: 'a' },
  'POST /topics/{topic}/schedules/remove': { name: 'a' },
  'POST /topics/{topic}/jobs/retry': { group: 'hidden', id: '0-0' },
  'POST /topics/{topic}/jobs/cancel': { group: 'hidden', id: '0-0' },
  'PATCH /groups/{group}/limits': { concurrency: 1 },
  'PATCH /subjects': { compatibility: 'NONE' },
  'PATCH /subjects/{subject}': { compatibility: 'NONE' },
  'POST /subjects/{subject}/versions': { type: 'AVRO', schema: '"string"' },
  'POST /groups/{group}/reset': { to: 'latest' },
  'PUT /users/{user}': { password: secret },
  'POST /acls': acl,
  'POST /acls/remove': acl,
  'PATCH /quotas': { user: 'hidden', quotas: { producer_byte_rate: 1 } },
}
const requiredQueries: Partial<Record<EndpointName, string>> = {
  'GET /topics/{topic}/schedules/definition': '?name=a',
  'GET /topics/{topic}/jobs': '?group=hidden&state=waiting',
  'GET /topics/{topic}/jobs/counts': '?group=hidden',
  'GET /topics/{topic}/jobs/status': '?group=hidden&id=0-0',
}
const registryBody = { schema: '"string"', compatibility: 'NONE', mode: 'READONLY' }

/** Every user may call these routes. They show no cluster data, or only what the caller may describe. */
const forEveryUser = [
  ...['openapi.json', 'node', 'brokers', 'why', 'topics', 'groups', 'streams', 'transactions'].map(
    (name) => `GET /api/v1/${name}`,
  ),
  'POST /api/v1/session',
  'DELETE /api/v1/session',
  'GET /api/v1/tables',
  'GET /api/v1/jobs/counts',
  'GET /api/v1/connectors',
  'GET /api/v1/dead-letters',
  'GET /schemas/types',
  ...['config', 'namespaces', 'namespaces/{namespace}', 'namespaces/{namespace}/tables'].map(
    (name) => `GET /iceberg/v1/${name}`,
  ),
  'HEAD /iceberg/v1/namespaces/{namespace}',
  'POST /iceberg/v1/oauth/tokens',
]

const loaded = await Promise.all(families.map(async ({ load }) => load()))
const routes = loaded.flatMap(({ audience, routes: own }) =>
  // `{part}` only repeats the rejection of an unsupported feature for longer paths.
  // Local callers of `/metrics` need no credentials, and `ways-in.test.ts` has the others.
  own
    .filter(({ path }) => !path.includes('{part}') && path !== '/metrics')
    .map(({ method, path }) => ({ audience, method, path, name: `${method} ${path}` })),
)
type Route = Pick<(typeof routes)[number], 'method' | 'path'>

async function call(
  { method, path }: Route,
  headers: Record<string, string> = {},
  { query = '', body = undefined as object | undefined, cluster = secured } = {},
): Promise<{ readonly status: number; readonly text: string }> {
  const isApi = path.startsWith('/api')
  const filled = path
    .replace('{subject}', 'hidden-value')
    .replace('{broker}', '1')
    .replace('{namespace}', 'topics')
    .replaceAll(/\{\w+\}/g, isApi ? 'hidden' : '1')
  const name = `${method} ${path.replace('/api/v1', '')}` as EndpointName
  const search = requiredQueries[name] ?? query
  const response = await fetch(`http://${cluster.status.nodes[0]?.http}${filled}${search}`, {
    method,
    headers,
    ...(!['GET', 'HEAD'].includes(method) && {
      body: path.endsWith('/oauth/tokens')
        ? 'grant_type=client_credentials'
        : JSON.stringify(body ?? (isApi ? (bodies[name] ?? {}) : registryBody)),
    }),
  })
  return { status: response.status, text: await response.text() }
}

const get = (path: string): Route => ({ method: 'GET', path })

/** Reads the audit topic up to a marker denial, which follows all earlier records of the same broker. */
async function auditReader(): Promise<() => Promise<readonly Record<string, unknown>[]>> {
  const topic = admin.topic('audit', { value: serde.json<Record<string, unknown>>() })
  const records = admin.consumer().subscribe(topic, { from: 'beginning' })
  const next = async (): Promise<readonly Record<string, unknown>[]> => {
    const marker = `marker-${randomBytes(8).toString('hex')}`
    await call(get(`/api/v1/topics/${marker}`), as('viewer'))
    const found: Record<string, unknown>[] = []
    for (let one = await records.next(); one.done !== true; one = await records.next()) {
      if (one.value.value['resource'] === `topic ${marker}`) break
      found.push(one.value.value)
    }
    return found
  }
  await next()
  return next
}

test('every route requires credentials, and TLS from behind a proxy; each denial is audited', async () => {
  expect(routes.map(({ name }) => name)).toContain('GET /debug/heap')
  const nextRecords = await auditReader()
  for (const route of routes) {
    expect((await call(route)).status, route.name).toBe(401)
    expect((await call(route, { ...as('admin'), ...proxied })).status, route.name).toBe(403)
  }
  const denials = (await nextRecords()).filter(({ request }) => request === 'http')
  expect(denials).toHaveLength(2 * routes.length)
  expect(JSON.stringify(denials)).not.toContain(secret)
})

test('a user without ACLs is denied and audited on every route, or is shown nothing', async () => {
  const nextRecords = await auditReader()
  const wrong: string[] = []
  for (const route of routes) {
    const { status, text } = await call(route, as('nobody'))
    const records = (await nextRecords()).filter(({ principal }) => principal === 'User:nobody')
    const isAudited = records.length > 0 && records.every(({ isAllowed }) => isAllowed === false)
    const isRight = forEveryUser.includes(route.name)
      ? status < 300 && !text.includes('"hidden')
      : (status === 403 && isAudited) || text.includes('does not support')
    if (!isRight) wrong.push(`${route.name}: ${status} ${text.slice(0, 100)}`)
  }
  expect(wrong).toEqual([])
})

test('no response to a super user contains a password', async () => {
  const reads = routes.filter(({ method }) => method === 'GET')
  const plans = routes.filter(({ method, path }) => method !== 'GET' && path.startsWith('/api'))
  const responses = [
    ...[...reads, get('/metrics'), get('/readyz')].map(
      (route) => [route, route.path === '/debug/profile' ? '?seconds=1' : ''] as const,
    ),
    ...plans.map((route) => [route, '?dryRun=true'] as const),
    [get('/api/v1/metadata'), '?path=/configs/broker/1'] as const,
  ]
  for (const [route, query] of responses) {
    const { status, text } = await call(route, as('admin'), { query })
    expect(text.includes(secret), route.path).toBe(false)
    if (route.path.startsWith('/debug')) expect(status).toBe(query === '' ? 403 : 200)
  }
})

test('rate and lag history count only the topics that the viewer may describe', async () => {
  await admin.producer().send('hidden', { value: 'waits' })
  const positive = async (user: string, query: string): Promise<readonly number[]> => {
    await call(get('/api/v1/groups'), as(user))
    const { text } = await call(get('/api/v1/history'), as(user), { query })
    const { lag, rate } = JSON.parse(text) as Record<'lag' | 'rate', number[]>
    return [...lag, ...rate].filter((point) => point > 0.001)
  }
  for (const query of ['?range=recent&group=hidden', '?range=recent']) {
    await expect.poll(async () => positive('admin', query), polling).not.toEqual([])
    expect(await positive('viewer', query), query).toEqual([])
  }
})

test('a schedule belongs to the HTTP caller, whichever broker process stores it', async () => {
  const route = { method: 'PUT', path: '/api/v1/topics/{topic}/schedules' } as const
  for (const name of 'abcdefgh') {
    const body = { name, everyMs: 86_400_000, value: '"x"' }
    expect(await call(route, as('limited'), { body })).toMatchObject({ status: 200 })
  }
  const owners = (await admin.admin.schedules.list()).map(({ principal }) => principal)
  expect(owners).toEqual(Array.from({ length: 8 }, () => 'User:limited'))
})

test(
  'a quota applies to records that another broker process leads',
  { tags: 'release' },
  async () => {
    const body = { records: [{ value: randomBytes(45_000).toString('base64') }] }
    const route = { method: 'POST', path: '/api/v1/topics/{topic}/records' } as const
    const startMs = performance.now()
    expect((await call(route, as('limited'), { body })).status).toBe(200)
    // At least 45 kB at 20 kB/s, of which the first second is free.
    expect(performance.now() - startMs).toBeGreaterThan(1200)
  },
)

test(
  'an open node serves its heap to local callers until it may hold a secret, and stays usable while it is secured',
  { tags: 'release' },
  async () => {
    await using cluster = await startTemporaryCluster({ nodeCount: 1, set: [longFetchTimeout] })
    await using client = new Client({ bootstrap: cluster.bootstrap, requestTimeoutMs: 60_000 })
    const statusOf = async (path: string, headers = {}): Promise<number> =>
      (await call(get(path), headers, { cluster })).status
    for (const route of routes.filter(({ audience }) => audience !== 'all'))
      expect((await call(route, proxied, { cluster })).status, route.name).toBe(403)
    const heap = await call(get('/debug/heap'), {}, { cluster })
    expect(heap.text.slice(0, 12)).toBe('{"snapshot":')

    // The request fails, but its password has now been in the process's memory.
    const mirror = { from: secured.bootstrap, topics: 'hidden' }
    const wrong = { mechanism: 'SCRAM-SHA-256', username: 'mistyped', password: secret } as const
    await expect(client.admin.mirrors.start({ ...mirror, credentials: wrong })).rejects.toThrow(
      /login|cred/,
    )
    expect(await statusOf('/debug/heap')).toBe(403)

    await cluster.cluster.stop(1)
    const { grpc, quorum, dir = '' } = cluster.status.nodes[0] ?? {}
    const listeners = `CLIENT://${grpc},CONTROLLER://${quorum},SECURE://127.0.0.1:${await freePort()}`
    const firstRound = [
      ...security,
      `listeners=${listeners}`,
      'listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_PLAINTEXT',
      'super.users=User:admin;User:ANONYMOUS',
      'http.anonymous.enable=true',
    ]
    await appendFile(configFileOf(dir), `\n${firstRound.join('\n')}\n`)
    await cluster.cluster.start(1)
    await expect.poll(async () => statusOf('/subjects', proxied), polling).toBe(200)
    expect(await statusOf('/subjects', as('admin'))).toBe(200)
    expect(await statusOf('/subjects', as('mistyped'))).toBe(401)
    expect(await statusOf('/subjects', { authorization: 'Session expired' })).toBe(401)
    expect(await statusOf('/api/v1/topics')).toBe(200)
    expect(await statusOf('/api/v1/topics', proxied)).toBe(403)
  },
)
