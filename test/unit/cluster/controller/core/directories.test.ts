/** Tests how the controller assigns replicas to log directories, and how it handles offline and removed directories. */
import { expect, test } from 'vitest'
import { directoryId, nodeId } from '../../../../../src/base/id.ts'
import { ControllerHarness, idOf } from '../../../../golden/controller/controller-harness.ts'

function directoryOf(name: string): string {
  return directoryId(idOf(name))
}

/** The directory of each partition's replica on broker 1. */
function directoriesOf(harness: ControllerHarness, topic: string): readonly (string | undefined)[] {
  const id = harness.image().topicIds.get(topic)
  const partitions = id === undefined ? [] : (harness.image().topics.get(id)?.partitions ?? [])
  return partitions.map(({ directories, replicas }) => directories[replicas.indexOf(nodeId(1))])
}

function counts(names: readonly (string | undefined)[]): Readonly<Record<string, number>> {
  const found: Record<string, number> = {}
  for (const name of names) found[name ?? 'none'] = (found[name ?? 'none'] ?? 0) + 1
  return found
}

function startWithDirectories(harness: ControllerHarness, directories: readonly string[]): void {
  harness.register(1, { directories })
  harness.heartbeat(1)
}

test('new partitions go to the online directory with the fewest replicas', () => {
  const harness = new ControllerHarness()
  startWithDirectories(harness, ['a', 'b'])
  harness.create('first', { partitions: 3, replication: 1 })
  harness.create('second', { partitions: 5, replication: 1 })
  const all = [...directoriesOf(harness, 'first'), ...directoriesOf(harness, 'second')]
  expect(counts(all)).toEqual({ [directoryOf('a')]: 4, [directoryOf('b')]: 4 })
  harness.heartbeat(1, { offline: ['a'] })
  harness.create('third', { partitions: 2, replication: 1 })
  expect(counts(directoriesOf(harness, 'third'))).toEqual({ [directoryOf('b')]: 2 })
})

test('an offline directory affects only its own partitions', () => {
  const harness = new ControllerHarness()
  startWithDirectories(harness, ['a', 'b'])
  harness.create('t', { partitions: 2, replication: 1 })
  harness.heartbeat(1, { offline: ['b'] })
  expect(directoriesOf(harness, 't')).toEqual([directoryOf('a'), directoryOf('b')])
  expect(harness.partition('t', 0).leader).toBe(1)
  expect(harness.partition('t', 1).leader).toBeUndefined()
})

test('replicas in a removed directory restart empty, spread over the remaining directories', () => {
  const harness = new ControllerHarness()
  startWithDirectories(harness, ['a'])
  harness.create('t', { partitions: 4, replication: 1 })
  harness.fence(1)
  harness.alive.clear()
  startWithDirectories(harness, ['b', 'c'])
  expect(counts(directoriesOf(harness, 't'))).toEqual({
    [directoryOf('b')]: 2,
    [directoryOf('c')]: 2,
  })
  expect(harness.partition('t', 0)).toMatchObject({ isr: [], elr: [] })
})

test('replicas in a directory that failed to open stay assigned to it', () => {
  const harness = new ControllerHarness()
  startWithDirectories(harness, ['a', 'b'])
  harness.create('t', { partitions: 2, replication: 1 })
  harness.register(1, { directories: ['b'], hasUnopenedDirectory: true })
  harness.heartbeat(1)
  expect(directoriesOf(harness, 't')).toEqual([directoryOf('a'), directoryOf('b')])
  expect(harness.partition('t', 0).leader).toBeUndefined()
  expect(harness.partition('t', 1).leader).toBe(1)
  startWithDirectories(harness, ['a', 'b'])
  expect(harness.partition('t', 0).leader).toBe(1)
})

test('all replicas in a directory that may be missing logs are unclean', () => {
  const harness = new ControllerHarness()
  for (const id of [1, 2]) harness.startBrokers(id)
  harness.create('t', { partitions: 2, replication: 2 })
  expect(harness.partition('t', 0).isr.length).toBe(2)
  harness.register(1, { mayMissLogs: true })
  for (const partition of [0, 1]) expect(harness.partition('t', partition).isr).toEqual([2])
  const unclean = harness.image().brokers.get(nodeId(1))?.uncleanLogs ?? []
  expect(unclean.map(({ partition, reason }) => [partition, reason])).toEqual([
    [0, 'corrupt'],
    [1, 'corrupt'],
  ])
  harness.register(2)
  harness.register(1, { mayMissLogs: true })
  harness.heartbeat(1)
  expect(harness.partition('t', 0).leader).toBeUndefined()
  harness.heartbeat(2)
  expect(harness.partition('t', 0)).toMatchObject({ leader: 2, isr: [2] })
})
