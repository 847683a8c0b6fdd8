/**
 * An upgrade changes no key's bytes, deletes nothing more, and keeps a schedule's times. Each program runs on
 * the sources of a release, taken from git, and on the checkout. The release's result is the expected one.
 */
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { z } from 'zod'
import type * as Export from '../../src/app/apply/export.ts'
import type * as Plan from '../../src/app/apply/plan.ts'
import type * as Spec from '../../src/app/apply/spec.ts'
import type * as Sdk from '../../src/app/sdk/index.ts'
import type * as Testkit from '../../src/app/testkit/index.ts'
import { retryTopicConfigs, settledTopicConfigs } from '../../src/core/ownership/names.ts'
import { warningsTo } from '../integration/engine/client/start-cluster.ts'
import { type Build, buildOf, isInHistory, lastRelease, thisBuild } from '../rolling/releases.ts'

type Modules = typeof Sdk & typeof Testkit & typeof Plan & typeof Spec & typeof Export
type Program = Modules & { readonly cluster: Testkit.TestCluster }

/** Release 0.3.3, the last one that stored a validator's input. */
const lastWithInput = '32781f14'
const compared = [{ ...thisBuild, name: lastWithInput }, lastRelease]

async function start({ root }: Build): Promise<Program> {
  const files = ['sdk/index', 'testkit/index', 'apply/plan', 'apply/spec', 'apply/export']
  const modules = {} as Modules
  for (const file of files) Object.assign(modules, await import(join(root, `src/app/${file}.ts`)))
  const settings = { 'scheduled.topic.num.partitions': 1, 'offsets.topic.num.partitions': 1 }
  const cluster = await modules.TestCluster.start({
    brokers: 1,
    seed: 1,
    fullSpeed: true,
    settings,
  })
  return { ...modules, cluster }
}

function loggingClient({ cluster }: Program): { client: Sdk.Client; warnings: string[] } {
  const warnings: string[] = []
  const logger = warningsTo(({ reason }, event) => {
    if (event === 'ambiguous-argument') warnings.push(String(reason))
  })
  return { client: cluster.client({ logger }), warnings }
}

type Key = readonly [serde: Sdk.Serde<never>, key: unknown]

const email = z.object({ email: z.string().toLowerCase() })
const id = z.object({ id: z.number() })
const ann = { email: 'Ann@example.com' }
const validated: readonly (readonly [z.ZodType, unknown])[] = [
  [email, ann],
  [id, { region: 'north', id: 1 }],
  [z.object({ a: z.number(), b: z.number() }), { b: 1, a: 2 }],
  [id.extend({ tenant: z.string().default('main') }), { id: 1 }],
  [z.array(z.string().trim()), [' a ']],
  [z.iso.datetime().transform((at) => new Date(at)), '2030-01-01T00:00:00Z'],
  [z.number().transform((euros) => euros * 100), 3],
  [z.object({ at: z.unknown() }), { at: new Date(0) }],
]

/** Keys for each serde of the SDK. */
function keysOf({ serde }: Program, options: Sdk.ValidatorOptions): Record<string, readonly Key[]> {
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'tags', type: { type: 'map', values: ['null', 'string'] }, default: {} },
  ]
  const avro = serde.avro({ type: 'record', name: 'K', fields })
  const proto = 'syntax = "proto3"; message K { int32 id = 1; map<string, string> tags = 2; }'
  const tagged = { tags: { b: '1', a: '2' }, id: -1 }
  const window = { key: ann, startMs: 10, endMs: 20 }
  return {
    bytes: [[serde.bytes, Uint8Array.of(0, 255)]],
    string: [[serde.string, 'tü😀']],
    int64: [[serde.int64, -(2 ** 40)]],
    avro: [
      [avro, tagged],
      [avro, { id: 1 }],
    ],
    protobuf: [[serde.protobuf(proto), tagged]],
    nullable: [[serde.nullable(serde.json(email, options)), ann]],
    windowed: [{}, { sizeMs: 10 }].map((size) => [
      serde.windowed(serde.json(email, options), size),
      window,
    ]),
    json: [
      ...[tagged, { at: new Date(0), none: undefined }].flatMap((key) => [
        [serde.json(), key],
        [serde.json({ type: 'object' }, { registry: true }), key],
      ]),
      ...validated.flatMap(([type, key]) => [
        [serde.json(type, options), key],
        [serde.json(type, { ...options, registry: true }), key],
      ]),
    ],
  } as never
}

function bytesOf({ recordOf, topic }: Program, [serde, key]: Key): string | undefined {
  try {
    const record = recordOf(topic('t', { key: serde }), { key: key as never, value: undefined })
    return Buffer.from(record.raw().key ?? []).toString('latin1')
  } catch (cause) {
    expect(cause).toMatchObject({ code: 'SERIALIZATION_FAILED' })
    return undefined
  }
}

const letters = Array.from({ length: 26 }, (_, at) => String.fromCharCode(65 + at))
const timings = [
  ...letters
    .flatMap((one) => letters.map((two) => ({ timeZone: `${one}${two}T` })))
    .filter((zone) => {
      try {
        return new Intl.DateTimeFormat('en', zone).format(0) !== ''
      } catch {
        return false
      }
    }),
  ...['cet', 'Japan', 'EST5EDT', 'Etc/GMT+5', '+02:00'].map((timeZone) => ({ timeZone })),
  ...[
    '0 0 9 ? 7 1-5',
    '0 0 9 ? 7 6#3',
    '0 0 */2 7 MON',
    '0 0 9 7 */7',
    '0 9 1 ? *',
    '0/15 9 1 7 *',
    '0 9 1 7 ? *',
  ].map((cron) => ({ cron })),
]
/** Earlier releases ran these at other times than some of their authors meant. */
const misread = [
  'ACT AET ART AST BST CST ECT EST IST MST NST PST SST'.split(' '),
  ['0 9 1 7 ? *', '0 0 9 ? 7 1-5', '0 0 9 ? 7 6#3', '0 0 */2 7 MON', '0 0 9 7 */7', '0 9 1 ? *'],
].flat()

let current: Program
beforeAll(async () => {
  current = await start(thisBuild)
})
afterAll(async () => current.cluster.close())

for (const release of compared)
  describe.runIf(await isInHistory(release))(`compared with ${release.name}`, () => {
    let old: Program
    const name = `jobs-${release.name}`
    beforeAll(async () => {
      old = await start(await buildOf(release))
      for (const { cluster } of [old, current])
        await cluster.client().admin.createTopic(name, { partitions: 3 })
    })
    afterAll(async () => old.cluster.close())

    test('every serde writes the same bytes for a key', () => {
      const keys = keysOf(current, release.name === lastWithInput ? { writes: 'input' } : {})
      expect(Object.keys(keys).sort()).toEqual(Object.keys(current.serde).sort())
      for (const [serde, rows] of Object.entries(keysOf(old, {}))) {
        const expected = rows.map((row) => bytesOf(old, row))
        expect(expected[0]).toBeDefined()
        const found = keys[serde]?.map((row, at) =>
          expected[at] === undefined ? undefined : bytesOf(current, row),
        )
        expect.soft(found, serde).toEqual(expected)
      }
    })

    test('a schedule that was accepted and ran at the right time still does', async () => {
      const timesOn = async (program: Program) => {
        const { schedules } = loggingClient(program).client.admin
        const times = new Map<string, number | undefined>()
        for (const timing of timings) {
          const input = { cron: '0 9 1 7 *', value: '', ...timing }
          await schedules.upsert(name, 'a', input, { validateOnly: true }).then(
            ({ nextAtMs }) => times.set(Object.values(timing).join(), nextAtMs),
            (cause: unknown) => {
              expect(cause).toMatchObject({ code: 'INVALID_ARGUMENT' })
            },
          )
        }
        return [...times]
      }
      const right = (await timesOn(old)).filter(([spelling]) => !misread.includes(spelling))
      expect(right.length).toBeGreaterThan(5)
      expect(Object.fromEntries(await timesOn(current))).toMatchObject(Object.fromEntries(right))
    })

    if (release.name === lastWithInput)
      test('an overdue record with a deduplication ID is delivered unless the ID is pending', async () => {
        const deliveredOn = async (program: Program) => {
          const { client } = loggingClient(program)
          const jobs = program.topic(name, { value: program.serde.string })
          const producer = client.producer()
          for (const [deduplicationId, delayMs] of [
            ['a', 2000],
            ['a', 0],
            ['a', -5],
            ['b', 0],
            ['c', -5],
          ] as const)
            await producer.send(jobs, {
              value: `${deduplicationId} ${delayMs}`,
              deduplicationId,
              delayMs,
            })
          await program.cluster.advance(4000)
          const values: string[] = []
          for await (const { value } of client
            .consumer({ from: 'earliest' })
            .subscribe(jobs, { until: 'end' }))
            values.push(value)
          return values.sort()
        }
        for (const program of [old, current])
          expect(await deliveredOn(program)).toEqual(['a 2000', 'b 0', 'c -5'])
      })

    test('a prune with the release’s export deletes nothing that the release kept', async () => {
      const suffixes = [
        '',
        '-changelog',
        '-repartition',
        '-tasks',
        '-answers',
        '-subscriptions',
        '.g.retry',
        '.retry',
        '.settled',
        '-subscription-response-topic',
        '-subscription-registration-topic',
      ]
      const names = fc.subarray(suffixes.flatMap((suffix) => [`a${suffix}`, `b${suffix}`]))
      const retry = { ...retryTopicConfigs, 'retention.ms': '-1', 'retention.bytes': '-1' }
      const configs: Record<string, object> = {
        'a.g.retry': retry,
        'a.settled': settledTopicConfigs,
      }
      const stateOf = (topics: readonly string[]) =>
        ({
          topics: topics.map((one) => ({
            name: one,
            id: one,
            partitionCount: 1,
            replicationFactor: 1,
          })),
          configs: topics.map((one) => ({
            resource: { type: 'topic', name: one },
            values: configs[one] ?? {},
          })),
          users: [],
          acls: [],
          groups: [],
          reservedPrincipals: [],
        }) as unknown as Plan.State
      const check = async (exported: string[], existing: string[]) => {
        const file = JSON.stringify(old.exportState(stateOf(exported)))
        const deletedBy = async ({ planChanges, parseSpec }: Program) =>
          planChanges(await parseSpec(file), stateOf(existing), true).flatMap((change) =>
            change.type === 'delete-topic' ? change.name : [],
          )
        expect(await deletedBy(old)).toEqual(expect.arrayContaining(await deletedBy(current)))
      }
      await fc.assert(fc.property(names, names, check))
    })
  })

test('an overdue deduplication ID gets a warning', async () => {
  const { client, warnings } = loggingClient(current)
  const users = current.topic('users', { value: current.serde.json() })
  await client.admin.createTopic(users)
  await client.producer().send(users, { value: 1, deduplicationId: 'a', delayMs: 0 })
  expect(warnings.join('\n')).toMatch(/^.*delayMs of 0.*$/)
})

test('writes needs a validator and one of its two values', () => {
  expect(() => current.serde.json(email, { writes: 'both' as never })).toThrow(
    "'input' or 'output'",
  )
  expect(() => current.serde.json(undefined, { writes: 'input' })).toThrow('needs a validator')
})
