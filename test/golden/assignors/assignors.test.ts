/**
 * Compares assignments and partition mappings with those that Apache Kafka computes. Cases come from the directory in
 * ASSIGNOR_CASES, or from `cases/` next to this file, whose README describes the format.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import {
  type AssignorInput,
  type Assignment,
  assignRange,
  assignRoundRobin,
} from '../../../src/log/coordinators/core/assignor/assignor.ts'
import {
  assignCooperativeSticky,
  assignSticky,
} from '../../../src/log/coordinators/core/assignor/sticky.ts'
import { coordinatorPartition } from '../../../src/log/coordinators/core/coordinator-partition.ts'
import { murmur2, partitionOfKey } from '../../../src/client/core/murmur2.ts'

type MemberAssignment = Readonly<Record<string, readonly number[]>>

interface AssignorCase {
  readonly name: string
  readonly assignor: string
  readonly topics: Readonly<Record<string, number>>
  readonly members: readonly {
    readonly id: string
    readonly instanceId?: string
    readonly topics: readonly string[]
    readonly owned?: MemberAssignment
    readonly generation?: number
  }[]
  readonly expected: Readonly<Record<string, MemberAssignment>>
  readonly sizes?: readonly number[]
  readonly kept?: number
}

const directory =
  process.env['ASSIGNOR_CASES'] ?? new URL('cases', import.meta.url).pathname.replace(/\/$/, '')

const assignors: Readonly<Record<string, (input: AssignorInput) => Assignment>> = {
  range: assignRange,
  'server-range': assignRange,
  roundrobin: assignRoundRobin,
  sticky: assignSticky,
  'server-uniform': assignSticky,
  'cooperative-sticky': assignCooperativeSticky,
}

function inputOf(testCase: AssignorCase): AssignorInput {
  return {
    topics: new Map(Object.entries(testCase.topics)),
    members: testCase.members.map(({ owned, ...member }) => ({
      ...member,
      ...(owned !== undefined && { owned: new Map(Object.entries(owned)) }),
    })),
  }
}

function plain(assignment: Assignment): Record<string, MemberAssignment> {
  return Object.fromEntries(
    [...assignment].map(([member, assigned]) => [member, Object.fromEntries(assigned)]),
  )
}

function listed(assigned: MemberAssignment | undefined): string[] {
  return Object.entries(assigned ?? {}).flatMap(([topic, partitions]) =>
    partitions.map((partition) => `${topic}-${partition}`),
  )
}

/** Returns each member's partition count, the number of partitions that kept their owner, and any rule violations. */
function summarize(
  testCase: AssignorCase,
  assignment: Readonly<Record<string, MemberAssignment>>,
): unknown {
  const violations: string[] = []
  const seen = new Set<string>()
  let kept = 0
  for (const member of testCase.members) {
    const owned = new Set(listed(member.owned))
    for (const [topic, partitions] of Object.entries(assignment[member.id] ?? {})) {
      if (!member.topics.includes(topic))
        violations.push(`${member.id} does not subscribe to ${topic}`)
      const missing = partitions.filter((partition) => partition >= (testCase.topics[topic] ?? 0))
      violations.push(...missing.map((partition) => `no ${topic}-${partition}`))
    }
    for (const partition of listed(assignment[member.id])) {
      if (seen.has(partition)) violations.push(`${partition} is assigned twice`)
      seen.add(partition)
      if (owned.has(partition)) kept += 1
    }
  }
  const sizes = testCase.members.map(({ id }) => listed(assignment[id]).length)
  return { faults: violations, sizes: sizes.sort((left, right) => left - right), kept }
}

const files = readdirSync(join(directory, 'assignors')).filter((name) => name.endsWith('.json'))

for (const file of files) {
  const cases = JSON.parse(
    readFileSync(join(directory, 'assignors', file), 'utf8'),
  ) as readonly AssignorCase[]
  for (const testCase of cases) {
    test(`${basename(file)}: ${testCase.name}`, () => {
      const assign = assignors[testCase.assignor]
      if (assign === undefined) expect.fail(`${file}: there is no assignor ${testCase.assignor}`)
      const assignment = plain(assign(inputOf(testCase)))
      if (testCase.sizes === undefined) expect(assignment, file).toEqual(testCase.expected)
      else {
        const expected = { faults: [], sizes: testCase.sizes, kept: testCase.kept }
        expect(summarize(testCase, assignment), file).toEqual(expected)
      }
    })
  }
}

interface PartitionCases {
  readonly keys: readonly {
    readonly key: string
    readonly murmur2: number
    readonly partitions: Readonly<Record<string, number>>
  }[]
  readonly groups: readonly { readonly id: string; readonly partition: number }[]
}

test('keys and group IDs map to the same partitions as in Kafka', () => {
  const text = readFileSync(join(directory, 'partitions.json'), 'utf8')
  const { keys, groups } = JSON.parse(text) as PartitionCases
  for (const { key, murmur2: hash, partitions } of keys) {
    const bytes = new Uint8Array(Buffer.from(key, 'hex'))
    expect(murmur2(bytes), `partitions.json: key ${key}`).toBe(hash)
    for (const [count, partition] of Object.entries(partitions)) {
      expect(partitionOfKey(bytes, Number(count)), `partitions.json: key ${key}`).toBe(partition)
    }
  }
  for (const { id, partition } of groups) {
    expect(coordinatorPartition(id, 50), `partitions.json: group ${id}`).toBe(partition)
  }
})
