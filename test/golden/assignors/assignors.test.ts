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
} from '../../../src/core/coordinator/assignor/assignor.ts'
import { assignRange } from '../../../src/core/coordinator/assignor/range.ts'
import { assignRoundRobin } from '../../../src/core/coordinator/assignor/round-robin.ts'
import {
  assignCooperativeSticky,
  assignSticky,
} from '../../../src/core/coordinator/assignor/sticky.ts'
import { coordinatorPartition } from '../../../src/core/coordinator/coordinator-partition.ts'
import { murmur2, partitionOfKey } from '../../../src/core/client/murmur2.ts'

type Share = Readonly<Record<string, readonly number[]>>

interface AssignorCase {
  readonly name: string
  readonly assignor: string
  readonly topics: Readonly<Record<string, number>>
  readonly members: readonly {
    readonly id: string
    readonly instanceId?: string
    readonly topics: readonly string[]
    readonly owned?: Share
    readonly generation?: number
  }[]
  readonly expected: Readonly<Record<string, Share>>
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

function inputOf(given: AssignorCase): AssignorInput {
  return {
    topics: new Map(Object.entries(given.topics)),
    members: given.members.map(({ owned, ...member }) => ({
      ...member,
      ...(owned !== undefined && { owned: new Map(Object.entries(owned)) }),
    })),
  }
}

function plain(assignment: Assignment): Record<string, Share> {
  return Object.fromEntries(
    [...assignment].map(([member, share]) => [member, Object.fromEntries(share)]),
  )
}

function listed(share: Share | undefined): string[] {
  return Object.entries(share ?? {}).flatMap(([topic, partitions]) =>
    partitions.map((partition) => `${topic}-${partition}`),
  )
}

/** Returns each member's partition count, the number of partitions that kept their owner, and any rule violations. */
function summarize(given: AssignorCase, shares: Readonly<Record<string, Share>>): unknown {
  const faults: string[] = []
  const seen = new Set<string>()
  let kept = 0
  for (const member of given.members) {
    const owned = new Set(listed(member.owned))
    for (const [topic, partitions] of Object.entries(shares[member.id] ?? {})) {
      if (!member.topics.includes(topic)) faults.push(`${member.id} does not subscribe to ${topic}`)
      const missing = partitions.filter((partition) => partition >= (given.topics[topic] ?? 0))
      faults.push(...missing.map((partition) => `no ${topic}-${partition}`))
    }
    for (const partition of listed(shares[member.id])) {
      if (seen.has(partition)) faults.push(`${partition} is assigned twice`)
      seen.add(partition)
      if (owned.has(partition)) kept += 1
    }
  }
  const sizes = given.members.map(({ id }) => listed(shares[id]).length)
  return { faults, sizes: sizes.sort((left, right) => left - right), kept }
}

const files = readdirSync(join(directory, 'assignors')).filter((name) => name.endsWith('.json'))

for (const file of files) {
  const cases = JSON.parse(
    readFileSync(join(directory, 'assignors', file), 'utf8'),
  ) as readonly AssignorCase[]
  for (const given of cases) {
    test(`${basename(file)}: ${given.name}`, () => {
      const assign = assignors[given.assignor]
      if (assign === undefined) expect.fail(`${file}: there is no assignor ${given.assignor}`)
      const shares = plain(assign(inputOf(given)))
      if (given.sizes === undefined) expect(shares, file).toEqual(given.expected)
      else {
        const verdict = { faults: [], sizes: given.sizes, kept: given.kept }
        expect(summarize(given, shares), file).toEqual(verdict)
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
