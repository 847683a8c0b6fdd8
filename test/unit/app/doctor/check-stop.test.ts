/** Tests the `sluice doctor` check of whether broker 1 can be stopped without losing availability. */
import { expect, test } from 'vitest'
import { checkStop, type StopInfo } from '../../../../src/app/doctor/check-stop.ts'
import {
  epoch,
  nodeId,
  partitionEpoch,
  partitionIndex,
  offset,
  directoryId,
} from '../../../../src/base/id.ts'

const all = [1, 2, 3].map(nodeId)

function stateWith(
  isr: readonly number[],
  change: { readonly minIsr?: string; readonly lagMs?: number } = {},
): StopInfo {
  const { minIsr = '-1', lagMs = 0 } = change
  const partition = {
    partition: partitionIndex(0),
    leaderEpoch: epoch(0),
    partitionEpoch: partitionEpoch(0),
    replicas: all,
    isr: isr.map(nodeId),
    elr: [],
  }
  const voters = all.map((id) => ({
    nodeId: id,
    directoryId: directoryId('A'.repeat(22)),
    logEndOffset: offset(0),
    lagMs: id === 2 ? lagMs : 0,
    lastFetchMs: 0,
  }))
  return {
    brokers: all.map((id) => ({ id })),
    topics: [{ name: 'orders', partitions: [partition] }],
    quorum: { voters },
    unresponsive: [],
    unresponsiveVoters: [],
    minIsr: new Map([['orders', minIsr]]),
  }
}

test.each<[string, StopInfo, readonly string[]]>([
  ['all are in sync', stateWith([1, 2, 3]), []],
  ['it is not in sync', stateWith([2, 3]), []],
  ['two are in sync, and two are required', stateWith([1, 2]), ['writes']],
  ['two are in sync, and one is enough', stateWith([1, 2], { minIsr: '1' }), []],
  [
    'another broker hangs and is still in the ISR',
    { ...stateWith([1, 2, 3]), unresponsive: [2] },
    ['writes'],
  ],
  ['another voter hangs', { ...stateWith([1, 2, 3]), unresponsiveVoters: [2] }, ['controller']],
  [
    'the broker itself hangs',
    { ...stateWith([1, 2, 3]), unresponsive: [1], unresponsiveVoters: [1] },
    [],
  ],
  ['it is the only in-sync replica', stateWith([1]), ['partitions']],
  [
    'its host has a second replica and a second voter',
    { ...stateWith([1, 2, 3]), brokers: [{ id: 2, machine: 1 }] },
    ['writes', 'controller'],
  ],
  [
    'its host has all in-sync replicas',
    { ...stateWith([2]), brokers: [{ id: 2, machine: 1 }] },
    ['partitions', 'controller'],
  ],
  [
    'it is an additional broker on a host',
    { ...stateWith([2]), brokers: [{ id: 1, machine: 2 }] },
    [],
  ],
  ['another controller is down', stateWith([1, 2, 3], { lagMs: 60_000 }), ['controller']],
])('stopping a broker fails the expected checks when %s', (_, state, failed) => {
  const findings = checkStop(1, state)
  expect(findings.flatMap(({ check, isOk }) => (isOk ? [] : check))).toEqual(failed)
})

test('each reason not to stop names the node that is missing', () => {
  const firstFailure = (state: StopInfo): string =>
    checkStop(1, state).find(({ isOk }) => !isOk)?.message ?? ''
  expect(firstFailure(stateWith([1]))).toContain('wait for broker 2, 3')
  expect(firstFailure(stateWith([1, 2]))).toContain('wait until broker 3 is in sync')
  expect(firstFailure(stateWith([1, 2, 3], { lagMs: 60_000 }))).toContain('Controller 2 is down')
})

const demoted = (cause: string) =>
  all.map((id) => ({ id, ...(id === 3 && { demotion: { cause, detail: '' } }) }))

test.each<[string, StopInfo, string]>([
  [
    'is caught up',
    { ...stateWith([1, 2]), brokers: demoted('operator'), standbys: new Map([['orders-0', [3]]]) },
    'safe',
  ],
  ['lags', { ...stateWith([1, 2]), brokers: demoted('operator') }, 'sluice broker reinstate 3'],
  [
    'is in the ISR with a hung disk',
    { ...stateWith([1, 2, 3]), brokers: demoted('hung-disk') },
    'Broker 3 is demoted (hung-disk)',
  ],
])('a demoted broker that %s', (_, state, advice) => {
  const failure = checkStop(1, state).find(({ isOk }) => !isOk)?.message
  expect(failure ?? 'safe').toContain(advice)
})
