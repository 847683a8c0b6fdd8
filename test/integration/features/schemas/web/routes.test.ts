/** Tests the schema registry's REST API, request by request, on a testkit cluster. */
import { expect, test } from 'vitest'
import {
  registry,
  type RegistryAccess,
} from '../../../../../src/features/schemas/web/registry/routes.ts'
import { present } from '../../../../../src/base/assert.ts'
import { matchPath } from '../../../../../src/protocol/http/core/path-pattern.ts'
import { HttpError } from '../../../../../src/protocol/http/routes.ts'
import { startCluster } from '../../../client/start-cluster.ts'
import { recordOf } from '../fixture.ts'

/** A request, its body, and the expected response: the JSON, or the status and code of the error. */
type Step = readonly [request: string, body: unknown, response: unknown]

const { routes } = registry

/**
 * Sends each request and checks its response. From the step at `frozenIndex` on, the node has
 * `http.changes.enable=false`.
 */
async function runSteps(
  steps: readonly Step[],
  { isOn = true, frozenIndex = Infinity } = {},
): Promise<void> {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await (isOn ? client.admin.listTopics() : client.admin.createTopic('_schemas', { partitions: 1 }))
  const view = client.connection()
  const context: Pick<RegistryAccess, 'request'> = {
    request: async (api, request) =>
      view.requestAt(present(view.candidates()[0], 'a broker'), api, request, { timeoutMs: 5000 }),
  }
  for (const [index, [line, body, expected]] of steps.entries()) {
    const [method, path = '', query] = line.split(/[ ?]/)
    const route = present(
      routes.find((one) => one.method === method && matchPath(one.path, path) !== undefined),
      line,
    )
    const request = {
      params: matchPath(route.path, path) ?? {},
      query: new URLSearchParams(query),
      header: () => '',
      body: new Uint8Array(0),
      json: () => body,
      caller: { principal: '', clientId: '', peer: '' },
      signal: new AbortController().signal,
    }
    const response = await route
      .handle(request, { ...context, allowsChanges: index < frozenIndex })
      .then(
        (given): unknown =>
          'json' in given
            ? JSON.parse(JSON.stringify(given.json))
            : 'bytes' in given && given.bytes,
        (cause: unknown) =>
          cause instanceof HttpError ? `${cause.status} ${cause.code} ${cause.message}` : cause,
      )
    if (expected instanceof RegExp) expect(response, line).toMatch(expected)
    else expect(response, line).toEqual(expected)
  }
}

const schemaOf = (...names: string[]): { schema: string } => ({ schema: recordOf(...names).text })
const [first, second] = [schemaOf('a'), schemaOf('a', 'b')]
const asText = { schema: first.schema.replace('"int","default":0', '"string","default":""') }
const none = undefined

test('while another registry owns _schemas, a response says how to take it over', async () => {
  await runSteps([['GET /subjects', none, /^422 42299 .*sluice schema takeover$/]], { isOn: false })
})

test('a node with changes disabled returns the IDs of known schemas, and changes nothing', async () => {
  const forbidden = /^422 42205 .*http\.changes\.enable is false/
  await runSteps(
    [
      ['POST /subjects/s/versions', first, { id: 1 }],
      ['POST /subjects/s/versions', first, { id: 1 }],
      ['POST /subjects/s/versions', second, forbidden],
      ['POST /subjects/new/versions', first, forbidden],
      ['POST /subjects/s/versions', { ...first, id: 7 }, forbidden],
      ['DELETE /subjects/s', none, forbidden],
      ['DELETE /subjects/s/versions/1', none, forbidden],
      ['PUT /config', { compatibility: 'NONE' }, forbidden],
      ['PUT /mode/s', { mode: 'READONLY' }, forbidden],
      ['DELETE /config', none, forbidden],
      ['POST /compatibility/subjects/s/versions', second, { is_compatible: true }],
      ['GET /subjects/s/versions', none, [1]],
    ],
    { frozenIndex: 1 },
  )
})

test('subjects, versions and IDs', async () => {
  await runSteps([
    ['GET /schemas/types', none, ['JSON', 'AVRO', 'PROTOBUF']],
    ['POST /subjects/s/versions', first, { id: 1 }],
    [
      'POST /subjects/s/versions',
      { schema: ` ${first.schema}\n`, references: null, metadata: null, id: 0 },
      { id: 1 },
    ],
    ['POST /subjects/a%2Fb.proto/versions', first, { id: 1 }],
    ['POST /subjects/s/versions', second, { id: 2 }],
    [
      'POST /subjects/s/versions',
      asText,
      /^409 409 .*Order\.a is int in the writer schema but string in the reader schema/,
    ],
    [
      'POST /subjects/s/versions',
      { schema: '{}', schemaType: 'JSON' },
      /^409 409 .*Version 2 is AVRO/,
    ],
    ['POST /subjects/s/versions', { schema: '{' }, /^422 42201/],
    ['POST /subjects/s/versions', { schema: { type: 'string' } }, /^422 42201 .*must be a string/],
    [
      'POST /subjects/s/versions',
      { schema: `"${'x'.repeat(1_000_000)}"` },
      /^422 42201 .*limit is 1000000/,
    ],
    ['POST /subjects/%00/versions', first, /^422 42208/],
    ['GET /subjects', none, ['a/b.proto', 's']],
    ['GET /subjects?subjectPrefix=a', none, ['a/b.proto']],
    ['GET /subjects?offset=1&limit=1', none, ['s']],
    ['GET /subjects/s/versions', none, [1, 2]],
    ['GET /subjects/:.:s/versions/latest', none, { subject: 's', version: 2, id: 2, ...second }],
    ['GET /subjects/s/versions/1/schema', none, first.schema],
    ['POST /subjects/s', first, { subject: 's', version: 1, id: 1, ...first }],
    ['GET /schemas/ids/2', none, second],
    ['GET /schemas/ids/2/schema', none, second.schema],
    ['GET /schemas/ids/1/subjects', none, ['a/b.proto', 's']],
    ['GET /schemas/ids/2/versions', none, [{ subject: 's', version: 2 }]],
    [
      'GET /schemas?subjectPrefix=s&latestOnly=true',
      none,
      [{ subject: 's', version: 2, id: 2, ...second }],
    ],
    ['GET /subjects/x/versions', none, /^404 40401/],
    ['POST /subjects/x', first, /^404 40401/],
    ['GET /subjects/s/versions/3', none, /^404 40402/],
    ['POST /subjects/s', asText, /^404 40403/],
    ['GET /schemas/ids/3', none, /^404 40403/],
    ['GET /subjects/s/versions/0', none, /^422 42202/],
    ['GET /subjects/s/versions/x', none, /^422 42202/],
  ])
})

test('soft and permanent deletion', async () => {
  await runSteps([
    ['POST /subjects/s/versions', first, { id: 1 }],
    ['POST /subjects/s/versions', second, { id: 2 }],
    ['DELETE /subjects/s/versions/2?permanent=true', none, /^404 40407/],
    ['DELETE /subjects/s/versions/latest', none, 2],
    ['DELETE /subjects/s/versions/2', none, /^404 40406/],
    ['GET /subjects/s/versions', none, [1]],
    ['GET /subjects/s/versions?deleted=true', none, [1, 2]],
    ['GET /schemas/ids/2', none, second],
    ['POST /subjects/s/versions', second, { id: 2 }],
    ['GET /subjects/s/versions?deleted=true', none, [1, 2, 3]],
    ['DELETE /subjects/s?permanent=true', none, /^404 40405/],
    ['DELETE /subjects/s', none, [1, 3]],
    ['DELETE /subjects/s', none, /^404 40404/],
    ['GET /subjects', none, []],
    ['GET /subjects?deleted=true', none, ['s']],
    ['DELETE /subjects/s?permanent=true', none, [1, 2, 3]],
    ['GET /schemas/ids/2', none, /^404 40403 .*permanently deleted/],
    ['POST /subjects/s/versions', asText, { id: 3 }],
    ['GET /subjects/s/versions', none, [1]],
  ])
})

test('references', async () => {
  const references = (version: number): object[] => [{ name: 'Order', subject: 'order', version }]
  const bill = '{"type":"record","name":"Bill","fields":[{"name":"order","type":"Order"}]}'
  await runSteps([
    [
      'POST /subjects/bill/versions',
      { schema: bill, references: references(1) },
      /^422 42201 .*cannot be resolved/,
    ],
    ['POST /subjects/order/versions', first, { id: 1 }],
    ['POST /subjects/bill/versions', { schema: bill }, /^422 42201 .*unknown type "Order"/],
    ['POST /subjects/bill/versions', { schema: bill, references: references(-1) }, { id: 2 }],
    ['GET /schemas/ids/2', none, { schema: bill, references: references(1) }],
    ['POST /subjects/order/versions', second, { id: 3 }],
    ['POST /subjects/bill/versions', { schema: bill, references: references(2) }, { id: 4 }],
    ['GET /subjects/order/versions/1/referencedby', none, [2]],
    ['DELETE /subjects/order/versions/1', none, /^422 42206/],
    ['DELETE /subjects/bill', none, [1, 2]],
    ['DELETE /subjects/order', none, [1, 2]],
    ['DELETE /subjects/order?permanent=true', none, /^422 42206/],
    ['GET /schemas/ids/2', none, { schema: bill, references: references(1) }],
  ])
})

test.each([
  ['NONE', true, true, true],
  ['BACKWARD', true, false, true],
  ['BACKWARD_TRANSITIVE', true, false, false],
  ['FORWARD', false, true, true],
  ['FORWARD_TRANSITIVE', false, true, false],
  ['FULL', false, false, true],
  ['FULL_TRANSITIVE', false, false, false],
])('compatibility level %s', async (compatibility, acceptsWider, acceptsNarrower, ignoresFirst) => {
  const of = (type: string): object => ({ schema: `"${type}"` })
  const verdict = (isCompatible: boolean): unknown =>
    expect.objectContaining({ is_compatible: isCompatible })
  await runSteps([
    ['PUT /config', { compatibility }, { compatibility }],
    ['POST /compatibility/subjects/n/versions/latest', of('long'), verdict(true)],
    ['POST /compatibility/subjects/n/versions/1', of('long'), /^404 40401/],
    ['POST /subjects/n/versions', of('long'), { id: 1 }],
    ['POST /compatibility/subjects/n/versions/latest', of('double'), verdict(acceptsWider)],
    ['POST /compatibility/subjects/n/versions/1', of('int'), verdict(acceptsNarrower)],
    ['POST /subjects/s/versions', first, { id: 2 }],
    ['POST /subjects/s/versions', schemaOf(), { id: 3 }],
    ['POST /compatibility/subjects/s/versions', asText, verdict(ignoresFirst)],
    ['POST /subjects/s/versions', asText, ignoresFirst ? { id: 4 } : /^409 409 .*ersion 1/],
  ])
})

test('configuration, normalize and modes', async () => {
  const json = (schema: object): object => ({ schemaType: 'JSON', schema: JSON.stringify(schema) })
  const [one, other] = [json({ type: 'string', title: 'a' }), json({ title: 'a', type: 'string' })]
  await runSteps([
    ['GET /config', none, { compatibilityLevel: 'BACKWARD' }],
    ['GET /config/s', none, /^404 40408/],
    ['GET /config/s?defaultToGlobal=true', none, { compatibilityLevel: 'BACKWARD' }],
    ['PUT /config/s', { compatibility: 'SOMETIMES' }, /^422 42203/],
    ['PUT /config/s', { compatibility: 'full' }, { compatibility: 'FULL' }],
    ['POST /subjects/s/versions', one, { id: 1 }],
    ['POST /subjects/s', other, /^404 40403/],
    ['POST /subjects/s?normalize=true', other, expect.objectContaining({ id: 1 })],
    ['PUT /config/s', { normalize: true }, { normalize: true }],
    ['POST /subjects/s/versions', other, { id: 1 }],
    ['DELETE /config/s', none, { compatibilityLevel: 'FULL', normalize: true }],
    ['GET /config/s', none, /^404 40408/],
    ['GET /mode', none, { mode: 'READWRITE' }],
    ['PUT /mode', { mode: 'SLEEP' }, /^422 42204/],
    ['PUT /mode', { mode: 'READONLY' }, { mode: 'READONLY' }],
    ['POST /subjects/s/versions', one, { id: 1 }],
    ['POST /subjects/t/versions', first, /^422 42205/],
    ['DELETE /subjects/s', none, /^422 42205/],
    ['PUT /mode', { mode: 'IMPORT' }, /^422 42205 .*force=true/],
    ['PUT /mode?force=true', { mode: 'IMPORT' }, { mode: 'IMPORT' }],
    ['POST /subjects/t/versions', { ...first, id: 1 }, /^422 42205 .*a different schema/],
    ['POST /subjects/t/versions', { ...first, id: 50, version: 7 }, { id: 50 }],
    ['POST /subjects/t/versions', { ...asText, id: 20, version: 3 }, { id: 20 }],
    ['GET /subjects/t/versions', none, [3, 7]],
    ['DELETE /mode', none, { mode: 'IMPORT' }],
    ['POST /subjects/t/versions', { ...second, id: 60 }, /^422 42205 .*IMPORT/],
    ['POST /subjects/t/versions', second, { id: 51 }],
  ])
})

test('contexts, rules, encryption and exporters are rejected by name', async () => {
  await runSteps([
    ['GET /contexts', none, /^422 42205 .*contexts/],
    ['GET /contexts/.team/subjects', none, /^422 42205 .*contexts/],
    ['POST /subjects/:.team:s/versions', first, /^422 42205 .*contexts/],
    [
      'POST /subjects/s/versions',
      { ...first, ruleSet: { domainRules: [{ name: 'a' }] } },
      /^422 42205 .*rules/,
    ],
    [
      'PUT /config',
      { compatibility: 'FULL', defaultRuleSet: { domainRules: [{ name: 'a' }] } },
      /^422 42205 .*rules/,
    ],
    ['GET /dek-registry/v1/keks', none, /^422 42205 .*encryption/],
    ['POST /exporters', {}, /^422 42205 .*exporters/],
  ])
})
