/**
 * A seeded test of the registry's state machine: an ID keeps its schema across registrations, deletions, compaction and
 * restores.
 */
import { expect, test } from 'vitest'
import { textOf } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { type Random, seededRandom } from '../../../../../src/base/random.ts'
import { type SchemaText } from '../../../../../src/features/schemas/core/api/schemas.ts'
import {
  decideConfigure,
  decideDelete,
} from '../../../../../src/features/schemas/core/registry/changes.ts'
import { listVersions } from '../../../../../src/features/schemas/core/registry/reads.ts'
import {
  registryCodec,
  type RegistryRecord,
} from '../../../../../src/features/schemas/core/registry/records.ts'
import {
  decideRegister,
  schemaMatcher,
} from '../../../../../src/features/schemas/core/registry/registration.ts'
import { Registry } from '../../../../../src/features/schemas/core/registry/registry.ts'
import {
  type Decision,
  type KeyedRecord,
} from '../../../../../src/log/state-machine/core/state-machine.ts'

function replayed(log: readonly KeyedRecord[]): Registry {
  const registry = new Registry()
  for (const [at, keyed] of log.entries()) {
    const record = registryCodec.decode(keyed)
    if (record !== undefined) registry.replay(record, offset(at))
  }
  return registry
}

/** Simulates compaction: keeps the latest record of each key and drops tombstones. */
function compacted(log: readonly KeyedRecord[]): KeyedRecord[] {
  const keys = log.map(({ key }) => textOf(key ?? new Uint8Array(0)))
  return log.filter(
    ({ value }, at) => value !== undefined && keys.lastIndexOf(keys[at] ?? '') === at,
  )
}

function stateOf(registry: Registry): unknown {
  return [
    listVersions(registry, { withDeleted: true, withTexts: true }),
    ['a', 'b'].map((one) => registry.settingsOf(one)),
  ]
}

function run(random: Random): number {
  let log: KeyedRecord[] = []
  let backup: KeyedRecord[] | undefined
  let registry = new Registry()
  let now = { life: 'first', wallMs: Date.UTC(2027, 0) }
  const schemasById = new Map<number, string>()
  const perform = <T>(decision: Decision<RegistryRecord, T>): T | undefined => {
    if (!decision.ok) return undefined
    for (const record of decision.records)
      registry.replay(record, offset(log.push(registryCodec.encode(record))))
    return decision.reply(offset(0))
  }
  for (let step = 0; step < 150; step++) {
    const subject = random.chance(0.5) ? 'a' : 'b'
    const kind = random.below(20)
    now = { ...now, wallMs: now.wallMs + 2000 }
    if (kind < 9) {
      const schema: SchemaText = { type: 'AVRO', text: `"${random.below(30)}"`, references: [] }
      const isSame = schemaMatcher(schema, { formsOf: () => undefined, isNormalized: false })
      // A restored log cannot know which IDs it lost, so explicit IDs are used only before the first restore.
      const chosen = kind === 0 && now.life === 'first' ? { id: 1 + random.below(12) } : {}
      const id = perform(
        decideRegister(registry, { subject, schema, isSame }, { ...now, ...chosen }),
      )?.id
      if (id === undefined) continue
      expect(schemasById.get(id) ?? schema.text).toBe(schema.text)
      schemasById.set(id, schema.text)
    } else if (kind < 16) {
      const version = random.chance(0.5) ? {} : { version: 1 + random.below(4) }
      perform(decideDelete(registry, { subject, ...version, isPermanent: random.chance(0.6) }, now))
    } else if (kind === 16) {
      perform(
        decideConfigure(registry, {
          subject,
          settings: { compatibility: 'FULL' },
          isForced: false,
        }),
      )
    } else if (kind < 19) {
      log = compacted(log)
      const next = replayed(log)
      expect(stateOf(next)).toEqual(stateOf(registry))
      registry = next
    } else if (backup !== undefined) {
      log = [...backup]
      registry = replayed(log)
      now = { ...now, life: `restored at ${step}` }
    } else if (schemasById.size > 0) backup = [...log]
  }
  return schemasById.size
}

test('an ID is never assigned to a second schema, and a compacted log replays to the same state', () => {
  const seedCount = Number(process.env['SCHEMA_SEEDS'] ?? 40)
  const counts = Array.from({ length: seedCount }, (_, seed) => run(seededRandom(seed)))
  expect(Math.min(...counts)).toBeGreaterThan(10)
})

test('a schema that many subjects share is registered without a scan for each of them', () => {
  let visitedCount = 0
  const registry = new Registry()
  const withId = registry.withId.bind(registry)
  registry.withId = (id) => {
    const versions = withId(id)
    visitedCount += versions.length
    return versions
  }
  const schema: SchemaText = { type: 'AVRO', text: '"string"', references: [] }
  const subjectCount = 500
  for (let at = 0; at < subjectCount; at++) {
    const value = { subject: `t${at}-key`, version: 1, id: 1, isDeleted: false, schema }
    registry.replay({ type: 'version', subject: value.subject, version: 1, value }, offset(at))
  }
  const isSame = schemaMatcher(schema, { formsOf: () => undefined, isNormalized: false })
  const now = { life: 'first', wallMs: 0 }
  const decision = decideRegister(registry, { subject: 'new-key', schema, isSame }, now)
  expect(decision.ok && decision.reply(offset(0)).id).toBe(1)
  expect(visitedCount).toBeLessThan(5 * subjectCount)
})

test('a registration reads only the versions that may be equal, and finds them by their form', () => {
  const registry = new Registry()
  const now = { life: 'first', wallMs: 0 }
  const read = new Set<SchemaText>()
  const formsOf = (schema: SchemaText) => {
    read.add(schema)
    return { plain: schema.text.trim(), normal: schema.text.trim().toLowerCase() }
  }
  const register = (subject: string, text: string, isNormalized = false): number | undefined => {
    const schema: SchemaText = { type: 'AVRO', text, references: [] }
    const isSame = schemaMatcher(schema, { formsOf, isNormalized })
    const decision = decideRegister(registry, { subject, schema, isSame, formsOf }, now)
    if (!decision.ok) return undefined
    for (const record of decision.records) registry.replay(record, offset(0))
    return decision.reply(offset(0)).id
  }
  for (let id = 1; id <= 300; id++) expect(register(`s${id}`, `"t${id}"`)).toBe(id)
  read.clear()
  expect(register('spaces', ' "t7" ')).toBe(7)
  expect(register('normalized', '"T8"', true)).toBe(8)
  expect(register('plain', '"T9"')).toBe(301)
  registry.replay({ type: 'version', subject: 's10', version: 1 }, offset(0))
  expect(register('deleted', '"t10"')).toBe(302)
  expect(read.size).toBeLessThan(15)
})
