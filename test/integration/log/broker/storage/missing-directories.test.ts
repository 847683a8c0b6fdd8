/** Tests a broker that starts while one of its disks is not mounted, and placement beside a full disk. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { type Ports } from '../../../../../src/ports/ports.ts'
import { type PortsHook } from '../../../../../src/testkit/sim/sim-cluster.ts'
import { type BrokerFixture, offsetsOf, withBrokers } from '../broker-fixture.ts'

const settings = { 'log.dirs': '/data,/more' }

async function restart(on: BrokerFixture): Promise<void> {
  await on.node(1).node?.shutdown()
  on.cluster.stop(on.node(1), 'kill')
  on.cluster.start(on.node(1))
  await on.until(() => on.isRunning(on.node(1)))
  await on.sleep(1000)
}

test.each([
  { name: 'does not exist', mountPoint: '/nothing' },
  { name: 'is an empty mount point', mountPoint: '/empty' },
])('if a path $name, only its replicas are offline until it returns', async ({ mountPoint }) => {
  let isMounted = true
  let files: Ports['files'] | undefined
  const at = (path: string): string => (isMounted ? path : path.replace(/^\/data/, mountPoint))
  const mount: PortsHook = (_, __, ports) => {
    files = ports.files
    const calls = Object.entries(ports.files).map(([name, call]: [string, unknown]) => [
      name,
      typeof call === 'function' && name !== 'bootId'
        ? (path: string, ...rest: unknown[]) =>
            Reflect.apply(call, undefined, [at(path), ...rest]) as unknown
        : call,
    ])
    return { ...ports, files: Object.fromEntries(calls) as Ports['files'] }
  }
  const work = async (on: BrokerFixture): Promise<void> => {
    const [lost, kept] = [await on.topic('lost', [1]), await on.topic('kept', [1])]
    for (const id of [lost, kept]) await on.produce(1, id)
    await present(files, 'files').makeDirectory('/empty')
    await on.node(1).node?.shutdown()
    isMounted = false
    await restart(on)
    expect((await on.describe('lost')).leader).toBeUndefined()
    expect(await on.produce(1, kept)).toMatchObject({ baseOffset: 1 })
    expect(await on.produce(1, await on.topic('new', [1]))).toMatchObject({ baseOffset: 0 })
    await on.request(1, 'erase-deleted-records', {})
    await on.sleep(120_000)
    expect(await files?.list('/empty')).toEqual([])
    expect(await files?.exists('/nothing')).toBe(false)
    isMounted = true
    await restart(on)
    expect(offsetsOf(await on.fetch(1, lost))).toEqual([0])
    expect(await on.produce(1, lost)).toMatchObject({ baseOffset: 1 })
  }
  await withBrokers(1, work, settings, mount)
})

/** Broker 1 reports 512 MiB of free space for these paths, which is below the default reserve. */
function lowOn(paths: ReadonlySet<string>): PortsHook {
  return ({ planned }, _, ports) => {
    const space: Ports['files']['space'] = async (path) => ({
      ...(await ports.files.space(path)),
      ...(planned.id === 1 && paths.has(path) && { freeBytes: 2 ** 29 }),
    })
    return { ...ports, files: { ...ports.files, space } }
  }
}

test.each([
  { brokerCount: 1, low: ['/data'], used: ['1 /more'] },
  { brokerCount: 1, low: ['/data', '/more'], used: ['1 /data', '1 /more'] },
  { brokerCount: 2, low: ['/data', '/more'], used: ['2 /data', '2 /more'] },
])(
  'new partitions avoid full disks while there is another: %j',
  async ({ brokerCount, low, used }) => {
    const paths = new Set<string>()
    const work = async (on: BrokerFixture): Promise<void> => {
      const usedBy = async (name: string): Promise<readonly string[]> => {
        const topics = [{ name, partitionCount: 4, replicationFactor: 1, configs: {} }]
        await on.request(1, 'create-topics', { topics, validateOnly: false })
        await on.request(1, 'create-partitions', {
          topics: [{ name, partitionCount: 24 }],
          validateOnly: false,
        })
        await on.sleep(2000)
        const places = on.cluster.nodes.flatMap(({ planned, node }) =>
          [...(node?.internals().hosted() ?? [])]
            .filter(({ topicName }) => topicName === name)
            .map(({ log }) => `${planned.id} ${log.directory().path}`),
        )
        expect(places).toHaveLength(24)
        return [...new Set(places)].toSorted()
      }
      for (const path of low) paths.add(path)
      await on.sleep(2000)
      expect(await usedBy('during')).toEqual(used)
      paths.clear()
      await on.sleep(2000)
      expect(await usedBy('after')).toContain('1 /data')
    }
    await withBrokers(brokerCount, work, settings, lowOn(paths))
  },
)
