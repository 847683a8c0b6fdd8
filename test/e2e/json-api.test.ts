/**
 * The JSON API of one node: its errors for invalid input, and that the CLI command shown for a change has the same
 * effect.
 */
import { spawn, spawnSync } from 'node:child_process'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { endpoints } from '../../src/protocol/http/core/endpoints.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { runShellLine } from '../processes/shell-line.ts'
import { WebApi } from '../processes/web-api.ts'
import { shellLinesOf } from '../snippets.ts'

const polling = { timeout: 60_000 }
/** A marker that is used as a password, so that leaks can be found. */
const secret = 'hUnTeR2x'

let running: TemporaryCluster
let api: WebApi

beforeAll(async () => {
  running = await startTemporaryCluster({
    nodeCount: 1,
    set: [
      'auto.create.topics.enable=true',
      'log.cleaner.backoff.ms=100',
      `ssl.key.password=${secret}`,
      `sasl.jaas.config=M required username="admin" password="${secret}";`,
    ],
  })
  api = new WebApi(running.status.nodes[0]?.http ?? '')
  await api.call('POST /topics', { input: { name: 'orders', partitions: 3 } })
})

afterAll(async () => {
  await running[Symbol.asyncDispose]()
})

/** Runs the command that a dry run returned, parsed by a real shell. */
async function runShown({ command }: { readonly command: string }): Promise<void> {
  await runShellLine(command, running)
}

test('invalid input is named in the error, and reading a topic does not auto-create it', async () => {
  const records = 'GET /topics/{topic}/records'
  await expect(api.call(records, { name: 'typo' })).rejects.toThrow(
    '404 UNKNOWN_TOPIC_OR_PARTITION',
  )
  await expect(api.call('GET /topics/{topic}/config', { name: 'typo' })).rejects.toThrow('404')
  await api.call('GET /topics/{topic}/queue', { name: 'typo' }).catch(() => undefined)
  await expect(api.call(records, { name: 'orders', input: { max: 0 } })).rejects.toThrow(
    'query.max is not an integer from 1 to',
  )
  await expect(api.call(records, { name: 'orders', input: { from: 'noon' } })).rejects.toThrow(
    /400 .* not 'noon'/,
  )
  await expect(api.call(records, { name: 'orders', input: { partition: 3 } })).rejects.toThrow(
    'partitions 0 to 2',
  )
  await expect(api.call(records, { name: 'orders', input: { cursor: '0:5-1' } })).rejects.toThrow(
    'Invalid cursor',
  )
  await expect(
    api.call('POST /topics', { input: { name: 'a', partition: 1 } as never }),
  ).rejects.toThrow('use partitions')
  await expect(
    api.call('POST /topics', { input: { name: 'orders' }, dryRun: true }),
  ).rejects.toThrow('409')
  const misspelt = await fetch(
    `http://${running.status.nodes[0]?.http ?? ''}/api/v1/topics/orders?dryrun=true`,
    { method: 'DELETE' },
  )
  expect(misspelt.status).toBe(400)
  expect((await api.call('GET /topics')).map(({ name }) => name)).toEqual(['orders'])
})

test('a dry run changes nothing, and the command that it returns makes the change', async () => {
  const [name, dryRun] = ['-odd', true] as const
  const creation = await api.call('POST /topics', {
    dryRun,
    input: { name, partitions: 1, config: { 'retention.ms': '7200000' } },
  })
  await expect(api.call('GET /topics/{topic}', { name })).rejects.toThrow('404')
  await runShown(creation)
  await expect.poll(async () => (await api.call('GET /topics')).length, polling).toBe(2)
  const record = { key: { base64: '/wA=' }, value: `it's "$HOME"\n\\`, headers: { a: ['1', null] } }
  await runShown(
    await api.call('POST /topics/{topic}/records', { name, dryRun, input: { records: [record] } }),
  )
  expect((await api.call('GET /topics/{topic}/records', { name })).records).toMatchObject([record])
  await runShown(
    await api.call('POST /topics/{topic}/partitions', { name, dryRun, input: { partitions: 2 } }),
  )
  await runShown(
    await api.call('PATCH /topics/{topic}/config', {
      name,
      dryRun,
      input: { 'retention.ms': null },
    }),
  )
  await runShown(
    await api.call('PATCH /quotas', {
      dryRun,
      input: { user: '', clientId: 'a b', quotas: { producer_byte_rate: 9999 } },
    }),
  )
  await expect
    .poll(async () => api.call('GET /quotas'), polling)
    .toEqual([{ user: '', clientId: 'a b', quotas: { producer_byte_rate: 9999 } }])
  expect((await api.call('GET /topics/{topic}', { name })).partitions).toHaveLength(2)
  expect(
    (await api.call('GET /topics/{topic}/config', { name })).filter(
      ({ source }) => source === 'topic',
    ),
  ).toEqual([])
  const { command } = await api.call('DELETE /topics/{topic}', { name, dryRun })
  await runShown({ command: command.replace('delete', 'delete --yes') })
})

test('a record with a registered schema is shown as JSON, and can be produced again unchanged', async () => {
  const schema = JSON.stringify({
    type: 'record',
    name: 'Order',
    fields: [{ name: 'item', type: 'string' }],
  })
  const registered = await fetch(
    `http://${running.status.nodes[0]?.http ?? ''}/subjects/orders-value/versions`,
    { method: 'POST', body: JSON.stringify({ schema }) },
  )
  expect(await registered.json()).toMatchObject({ id: 1 })
  const [name, value] = ['orders', '\0\0\0\0\u0001\u0006tea']
  // The key only looks like schema-encoded data: its schema ID is unknown.
  await api.call('POST /topics/{topic}/records', {
    name,
    input: { records: [{ key: '\0\0\0\0\u0009', value }] },
  })
  const { records } = await api.call('GET /topics/{topic}/records', { name })
  expect(records).toMatchObject([{ value, readableValue: { schemaId: 1, json: '{"item":"tea"}' } }])
  expect(records[0]).not.toHaveProperty('readableKey')
  await api.call('POST /topics/{topic}/records', { name, input: { records } })
  expect(
    (await api.call('GET /topics/{topic}/records', { name, input: { where: 'tea' } })).records,
  ).toHaveLength(2)
})

test('a compacted topic is readable from either end, and unusual records are returned unchanged', async () => {
  const name = 'latest'
  const config = {
    'cleanup.policy': 'compact',
    'segment.ms': '100',
    'min.cleanable.dirty.ratio': '0',
  }
  await api.call('POST /topics', { input: { name, partitions: 1, config } })
  const odd = {
    key: 'odd',
    value: '',
    timestampMs: 0,
    headers: { ['__proto__']: null, '': ['a', 'a'] },
  }
  const many = Array.from({ length: 20_000 }, () => ({ key: 'often', value: 'x' }))
  await api.call('POST /topics/{topic}/records', { name, input: { records: [odd, ...many] } })
  const keysOf = async (order: 'oldest' | 'newest'): Promise<readonly unknown[]> => {
    const { records } = await api.call('GET /topics/{topic}/records', { name, input: { order } })
    return [...new Set(records.map(({ key }) => key))]
  }
  // Only rolled segments are compacted, so keep producing.
  await expect
    .poll(
      async () => {
        await api.call('POST /topics/{topic}/records', {
          name,
          input: { records: [{ key: 'last', value: 'x' }] },
        })
        return keysOf('newest')
      },
      { ...polling, interval: 300 },
    )
    .toEqual(['last', 'often', 'odd'])
  expect(await keysOf('oldest')).toEqual(['odd', 'often', 'last'])
  const { records } = await api.call('GET /topics/{topic}/records', { name, input: { max: 1 } })
  expect(Object.entries(records[0]?.headers ?? {})).toEqual(Object.entries(odd.headers))
})

test('no HTTP response contains a password from a setting, a user or an invalid request', async () => {
  const responseTo = async (
    line: string,
    init: RequestInit = {},
  ): Promise<readonly [number, string]> => {
    const [method = '', path = ''] = line.split(' ')
    const response = await fetch(`http://${running.status.nodes[0]?.http ?? ''}${path}`, {
      method,
      ...init,
    })
    return [response.status, JSON.stringify([...response.headers]) + (await response.text())]
  }
  const user = 'PUT /api/v1/users/ann'
  const bodies = [
    `{"password":"${secret}"}`,
    `{"pasword":"${secret}"}`,
    `{"password":["${secret}"]}`,
    `{"password":${secret}}`,
    `"${secret}"`,
  ]
  const authorizations = [
    `Basic ${btoa(`ann:${secret}`)}`,
    `Basic ${secret}`,
    `Bearer ${secret}`,
    `Session ${secret}`,
    secret,
  ]
  const reads = Object.keys(endpoints).filter((name) => name.startsWith('GET'))
  const requests: readonly Parameters<typeof responseTo>[] = [
    ...bodies.flatMap((body): Parameters<typeof responseTo>[] => [
      [user, { body }],
      [`${user}?dryRun=true`, { body }],
    ]),
    [`${user}?password=${secret}`],
    ...authorizations.map((authorization): Parameters<typeof responseTo> => [
      'POST /api/v1/session',
      { headers: { authorization } },
    ]),
    ...reads.map((name): [string] => [name.replace(' ', ' /api/v1').replace(/\{\w+\}/, 'orders')]),
    ...['/api/v1/metadata?path=/configs/broker/1', '/metrics'].map((path): [string] => [
      `GET ${path}`,
    ]),
  ]
  for (const request of requests) {
    const [status, text] = await responseTo(...request)
    expect([request, status < 500, text.includes(secret)]).toEqual([request, true, false])
  }
  expect(await api.call('GET /users')).toMatchObject([{ name: 'ann' }])
})

test.runIf(spawnSync('curl', ['--version']).status === 0)(
  'the calls in http-api.md run as written',
  async () => {
    const [address = '', ...calls] = shellLinesOf('docs/reference/http-api.md', 'curl').map(
      (line) =>
        line
          .replace('127.0.0.1:7080', running.status.nodes[0]?.http ?? '')
          .replaceAll('orders', 'guide'),
    )
    const responses: string[] = []
    for (const call of calls) {
      // One call tails the topic indefinitely, so stop each call after its first line of JSON.
      const curl = spawn('sh', ['-c', `${address}; exec ${call}`], {
        env: { ...process.env, no_proxy: '*' },
      })
      for await (const line of createInterface(curl.stdout)) {
        if (!line.includes('{')) continue
        responses.push(line)
        break
      }
      curl.kill()
    }
    const parts = [
      '"isDone":true',
      '"offset":0',
      '"value":"tea"',
      '"value":"tea"',
      '"isDone":false',
    ]
    expect(responses).toEqual(parts.map((part): unknown => expect.stringContaining(part)))
  },
)
