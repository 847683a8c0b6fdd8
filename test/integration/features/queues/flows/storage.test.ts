/** Tests that flows are in restore points, and that an expired flow is erased from every file and index. */
import { expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/index.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { flowSettings, statesOf } from './flow-fixture.ts'

async function openQueues(client: Client) {
  const options = { results: { retentionMs: 1000 }, retry: { attempts: 1 } }
  return {
    first: await client.jobs<string, string>('first', options),
    second: await client.jobs<string, string>('second', options),
  }
}

test('a restored cluster continues waiting, suspended and dead flows with their results', async () => {
  const settings = { ...flowSettings, 'remote.log.storage.url': 's3://test', 'backup.topics': '.*' }
  await using lost = await startCluster(1, { settings })
  const before = await openQueues(lost.client({ logger: warningsTo(() => undefined) }))
  const worker = before.first.work(({ value, waitFor }) => {
    if (value === 'bad') throw new Error('no good')
    return value === 'plain' ? waitFor([before.first.job('x'), before.second.job('y')]) : 'old'
  })
  const [done, open] = [before.first.job('done'), before.second.job('open')]
  const waiting = await before.first.add('waiting', {
    children: [done, open, before.second.job('late', { delayMs: 20_000 })],
  })
  const suspended = await before.first.add('plain')
  const dead = await before.first.add('dead', { children: [done, before.first.job('bad')] })
  const unwanted = await before.first.add('unwanted', { children: [before.second.job('unwanted')] })
  await lost.advance(1000)
  await worker.close()
  const backup = await lost.backup()

  await using restored = await startCluster(1, { settings })
  await restored.restore(backup)
  const { first, second } = await openQueues(restored.client())
  await restored.advance(5000)
  expect(await statesOf(first, dead.id)).toEqual(['dead', ' completed', ' dead'])
  expect(await first.get(suspended.id)).toMatchObject({ state: 'waiting-children' })
  await first.cancel(unwanted.id)
  await first.retry(dead.id)
  const runs: string[] = []
  second.work(({ value }) => String(runs.push(value) > 0))
  first.work(async ({ children }) => {
    const results = [first, second].map(async (queue) => Array.fromAsync(children.results(queue)))
    return children.count === 0 ? 'new' : (await Promise.all(results)).flat().join()
  })
  const results = await Promise.all(
    [waiting, suspended, dead].map(async ({ id }) => first.result(id)),
  )
  expect([results, runs.toSorted()]).toEqual([
    ['old,true,true', 'old,true', 'old,new'],
    ['late', 'open', 'y'],
  ])
})

test('a queue that is created again before or after a restore has no flow jobs of the deleted one', async () => {
  const settings = { ...flowSettings, 'remote.log.storage.url': 's3://test', 'backup.topics': '.*' }
  const open = async (client: Client, name: string) => client.jobs<string>(name, { version: 1 })
  const names = ['before', 'after', 'kept']
  await using lost = await startCluster(1, { settings })
  const source = lost.client()
  const leaves = await open(source, 'leaves')
  // These queues never get a record, so a restore gives them no origins.
  for (const name of names) {
    const queue = await open(source, name)
    await queue.add('waiting', { children: [leaves.job('wanted')] })
    const { id } = await queue.add('dead', { children: [leaves.job('unwanted')] })
    await leaves.cancel(id.replace(/0$/, '1'))
  }
  await source.admin.deleteTopic('before')
  await open(lost.client(), 'before')
  const backup = await lost.backup()

  await using restored = await startCluster(1, { settings })
  await restored.restore(backup)
  const client = restored.client()
  await client.admin.deleteTopic('after')
  const runs: string[] = []
  const queues = await Promise.all(names.map(async (name) => open(client, name)))
  for (const queue of queues) queue.work(() => runs.push(queue.name))
  ;(await open(client, 'leaves')).work(() => 'done')
  await restored.advance(10_000)
  const dead = queues.map(async (queue) => [
    (await queue.counts()).dead,
    (await queue.list('dead')).length,
  ])
  expect(await Promise.all(dead)).toEqual([
    [0, 0],
    [0, 0],
    [1, 1],
  ])
  expect(runs).toEqual(['kept'])
})

/** Returns what follows `SECRET-` in the files and databases of the first node. */
function secretsOn(cluster: TestCluster): readonly string[] {
  const { disk } = cluster.parts().cluster.nodes[0]?.machine ?? {}
  const walk = (path: string): readonly Uint8Array[] => {
    const entry = disk?.find(path)
    if (entry?.type === 'file') return [entry.inode.read(0, entry.inode.size)]
    if (entry?.type === 'database') return entry.database.rows.map((row) => row.entry.value)
    return (disk?.list(path) ?? []).flatMap((name) => walk(`${path}/${name}`))
  }
  const found = walk('/data').flatMap(
    (bytes) =>
      Buffer.from(bytes)
        .toString('latin1')
        .match(/(?<=SECRET-)[a-z]+/g) ?? [],
  )
  return [...new Set(found)].toSorted()
}

test('erasure removes the results of an expired flow and the jobs of an unsealed one, but keeps a waiting one', async () => {
  await using cluster = await startCluster(1, {
    settings: { ...flowSettings, 'log.dir.ballast.bytes': 0 },
  })
  const client = cluster.client()
  const { first, second } = await openQueues(client)
  const worker = first.work(({ value, step, waitFor }) =>
    value === 'root' && step === 0 ? waitFor([first.job('child')]) : 'SECRET-result',
  )
  await (await first.add('root')).result()
  await worker.close()
  await first.add('SECRET-waiting', { children: [second.job('idle')] })
  function* broken() {
    for (let count = 0; count < 1000; count++) yield second.job('SECRET-unsealed')
    throw new Error('no more')
  }
  await expect(first.add('root', { children: broken() })).rejects.toThrow('no more')
  expect(secretsOn(cluster)).toEqual(['result', 'unsealed', 'waiting'])
  await cluster.advance(700_000)
  await client.admin.eraseDeletedRecords(1)
  expect(secretsOn(cluster)).toEqual(['waiting'])
})
