/**
 * Runs replication scripts on three replicas and compares their output with the golden files. `REWRITE=1` updates the
 * files.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { ReplicaSet, type Replica } from '../../unit/log/partitions/core/replica-set.ts'

const directory = new URL('.', import.meta.url)

function play(script: string): string {
  const replicaSet = new ReplicaSet()
  const blocks = script.split(/\n\n+/).filter((block) => block.trim() !== '')
  const played = blocks.map((block) => {
    const [head = ''] = block.split('\n----')
    const commands = head.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
    const lines = commands.flatMap((command) => run(replicaSet, command))
    return `${head.trimEnd()}\n----\n${lines.length === 0 ? 'nothing' : lines.join('\n')}\n`
  })
  return played.join('\n')
}

function run(replicaSet: ReplicaSet, command: string): readonly string[] {
  const [verb = '', target = '', count = '1'] = command.split(' ')
  const ids = target.split(',').map(Number)
  return ids.flatMap((id) => perform(replicaSet, { verb, id, count: Number(count) }))
}

function perform(
  replicaSet: ReplicaSet,
  { verb, id, count }: { readonly verb: string; readonly id: number; readonly count: number },
): readonly string[] {
  switch (verb) {
    case 'produce':
      replicaSet.produce(id, count)
      return []
    case 'flush':
      replicaSet.flush(id)
      return []
    case 'fetch':
      return [`${id} ${replicaSet.fetch(id)}`]
    case 'isr':
      return [`${id} ${replicaSet.alterIsr(id)}`]
    case 'crash':
      replicaSet.crash(id)
      return []
    case 'restart':
      replicaSet.restart(id)
      return []
    case 'elect':
      replicaSet.elect(id)
      return []
    case 'image':
      replicaSet.deliver(id)
      return []
    case 'wait':
      replicaSet.nowMs += id
      return []
    case 'show':
      return [show(replicaSet.replica(id))]
    default:
      throw new Error(`unknown command: ${verb}`)
  }
}

function show({ id, isUp, log, partition }: Replica): string {
  const leader = partition.leader()
  const following = partition.following()
  const role = leader
    ? `leads epoch ${leader.registration().leaderEpoch}, counts [${leader.maximalIsr().join(',')}]`
    : following
      ? `follows ${following.leaderId} in epoch ${following.leaderEpoch}`
      : 'idle'
  const entries = log
    .epochs()
    .entries()
    .map(({ epoch, startOffset }) => `${epoch}@${startOffset}`)
  const end = `end ${log.endOffset()} durable ${log.durableOffset()} high ${partition.highWatermark()}`
  const epochs = entries.length === 0 ? '-' : entries.join(' ')
  return `${id} ${isUp ? role : 'down'} | ${end} | epochs ${epochs}`
}

for (const file of readdirSync(directory).filter((name) => name.endsWith('.txt'))) {
  test(`golden replica/${file}`, () => {
    const path = new URL(file, directory)
    const want = readFileSync(path, 'utf8')
    const got = play(want)
    if (process.env['REWRITE'] === '1') writeFileSync(path, got)
    else expect(got).toBe(want)
  })
}
