/** Tests formatting, starting and stopping a node, including startup failures and full disks. */
import { expect, test } from 'vitest'
import { clusterId, directoryId, nodeId } from '../../../src/base/id.ts'
import { present } from '../../../src/base/assert.ts'
import { metadataVersionMax } from '../../../src/cluster/metadata/core/features.ts'
import { encodeRecord } from '../../../src/cluster/metadata/core/record-codec.ts'
import { parseSettings } from '../../../src/config/parse.ts'
import { type Settings } from '../../../src/config/settings.ts'
import { openSimHost } from '../../../src/host/system/sim-host.ts'
import {
  formatNode,
  type InitialController,
  writeBootstrapRecords,
} from '../../../src/node/format-node.ts'
import { Node } from '../../../src/node/node.ts'
import { StartFailure } from '../../../src/node/start-failure.ts'
import { StorageFault } from '../../../src/ports/fault.ts'
import { type Ports } from '../../../src/ports/ports.ts'
import { Notifier } from '../../../src/runtime/notifier.ts'
import { readMarker } from '../../../src/log/storage/directory/marker.ts'
import { simCompressor } from '../../../src/testkit/sim/runtime/sim-compressor.ts'
import { SimMachine } from '../../../src/testkit/sim/runtime/sim-machine.ts'
import { SimNetwork } from '../../../src/testkit/sim/network/sim-network.ts'
import { SimScheduler } from '../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { nodeFeatures } from '../../../src/features/node.ts'

const host = openSimHost()
const clusterA = clusterId('A'.repeat(22))
const clusterB = clusterId('B'.repeat(22))

/** Simulated hosts on one network. Each start of a host returns fresh ports. */
class SimHosts {
  readonly scheduler = new SimScheduler({ seed: 'start', host })
  readonly network = new SimNetwork(
    this.scheduler,
    (where, cause) => {
      throw new Error(`${where}: ${String(cause)}`)
    },
    () => undefined,
  )
  readonly #machines = new Map<string, SimMachine>()

  machine(name: string): SimMachine {
    const machine = this.#machines.get(name) ?? new SimMachine(this.scheduler, name)
    this.#machines.set(name, machine)
    return machine
  }

  async sleep(ms: number): Promise<void> {
    await new Promise<void>((resolve) => {
      this.scheduler.after(ms, resolve)
    })
  }

  ports(name: string): Ports {
    const machine = this.machine(name)
    machine.kill()
    const { process, ports } = machine.start()
    return { ...ports, ...this.network.portsOf(name, process), compressor: simCompressor() }
  }
}

function settingsOf(
  name: string,
  id: number,
  more: Readonly<Record<string, string>> = {},
): Settings {
  const values = {
    'node.id': String(id),
    listeners: `CLIENT://${name}:7092,CONTROLLER://${name}:7093`,
    'controller.quorum.bootstrap.servers': 'one:7093',
    'log.dirs': '/data',
    'metadata.log.dir': '/metadata',
    'broker.session.timeout.ms': '500',
    ...more,
  }
  const parsed = parseSettings([{ source: 'file', where: 'a test', values }])
  return present(parsed.ok ? parsed.settings : undefined, 'settings')
}

const soleController: readonly InitialController[] = [
  {
    nodeId: nodeId(1),
    directoryId: directoryId(`${'M'.repeat(21)}A`),
    endpoint: { listener: 'CONTROLLER', host: 'one', port: 7093 },
  },
]

async function format(
  hosts: SimHosts,
  name: string,
  settings: Settings,
  initialControllers: readonly InitialController[] = soleController,
): Promise<void> {
  await formatNode({
    ports: hosts.ports(name),
    settings,
    clusterId: clusterA,
    nodeId: nodeId(settings['node.id']),
    initialControllers,
  })
}

async function start(hosts: SimHosts, name: string, settings: Settings): Promise<Node> {
  return Node.start({
    ports: hosts.ports(name),
    features: nodeFeatures,
    settings,
    nodeId: nodeId(settings['node.id']),
  })
}

async function codeOf(work: Promise<unknown>): Promise<string> {
  try {
    await work
    return 'fine'
  } catch (cause) {
    if (cause instanceof StartFailure) return cause.code
    throw cause
  }
}

async function withHosts(work: (hosts: SimHosts) => Promise<void>): Promise<void> {
  const hosts = new SimHosts()
  await hosts.scheduler.run(async () => work(hosts), { virtualMsMax: 120_000 })
}

test('a formatted node starts, reports that it is ready, and stops cleanly', async () => {
  await withHosts(async (hosts) => {
    const settings = settingsOf('one', 1)
    await format(hosts, 'one', settings)
    const node = await start(hosts, 'one', settings)
    await node.ready()
    expect(node.status()).toMatchObject({
      clusterId: clusterA,
      roles: ['broker', 'controller'],
      isActiveController: true,
      broker: { state: 'running', directories: [{ state: 'online' }] },
    })
    expect(node.endpoints().map(({ port }) => port)).toEqual([7092, 7093])
    await node.shutdown()
    await node.close()
    await (await start(hosts, 'one', settings)).close()
  })
})

test('a controller that does not support the cluster’s metadata.version stops and reports the version', async () => {
  await withHosts(async (hosts) => {
    const settings = settingsOf('one', 1, { 'process.roles': 'controller' })
    await format(hosts, 'one', settings)
    const ports = hosts.ports('one')
    const level = metadataVersionMax + 1
    await writeBootstrapRecords(ports.files, '/metadata', [
      { type: 'feature-level', name: 'metadata.version', level },
    ])
    const failures: unknown[] = []
    const node = await Node.start({
      ports,
      features: nodeFeatures,
      settings,
      nodeId: nodeId(1),
      onFailure: (cause) => failures.push(cause),
    })
    while (failures.length === 0) await hosts.sleep(100)
    expect(String(failures[0])).toContain(
      `is at metadata.version ${level}, but this release supports`,
    )
    await node.close()
  })
})

test('a controller that lost its election state does not start, and one that changed address reports its recorded address', async () => {
  await withHosts(async (hosts) => {
    const names = ['one', 'two', 'three']
    const voters = names.map((host, index) => ({
      nodeId: nodeId(index + 1),
      directoryId: directoryId(`${'MNO'.charAt(index).repeat(21)}A`),
      endpoint: { listener: 'CONTROLLER', host, port: 7093 },
    }))
    const settings = names.map((name, index) => settingsOf(name, index + 1))
    for (const [index, name] of names.entries())
      await format(hosts, name, present(settings[index], name), voters)
    const startAll = async (all: readonly Settings[]): Promise<readonly Node[]> =>
      Promise.all(names.map(async (name, index) => start(hosts, name, present(all[index], name))))
    const nodes = await startAll(settings)
    await Promise.all(nodes.map(async (node) => node.ready()))
    for (const node of nodes) await node.close()

    const moved = names.map((name, index) =>
      settingsOf(name, index + 1, { listeners: `CLIENT://${name}:7092,CONTROLLER://${name}:8093` }),
    )
    const lost = await startAll(moved)
    await hosts.sleep(5000)
    expect(present(lost[1], 'the second').whyNotReady()).toMatch(/this controller at two:7093/)
    for (const node of lost) await node.close()

    await hosts.ports('one').files.remove('/metadata/election')
    for (const attempt of ['at once', 'and again'])
      await expect(start(hosts, 'one', present(settings[0], 'one')), attempt).rejects.toMatchObject(
        {
          code: 'STORAGE_FAILED',
          message: expect.stringMatching(/election.*vote twice.*Restore the file/) as unknown,
        },
      )
  })
})

test('each startup failure has its own code', async () => {
  await withHosts(async (hosts) => {
    const settings = settingsOf('one', 1)
    expect(await codeOf(start(hosts, 'one', settings))).toBe('NOT_FORMATTED')
    await format(hosts, 'one', settings)
    expect(await codeOf(format(hosts, 'one', settings))).toBe('ALREADY_FORMATTED')
    const asOther = Node.start({
      ports: hosts.ports('one'),
      features: nodeFeatures,
      settings,
      nodeId: nodeId(1),
      clusterId: clusterB,
    })
    expect(await codeOf(asOther)).toBe('WRONG_CLUSTER_ID')
    expect(await codeOf(start(hosts, 'one', settingsOf('one', 2)))).toBe('FOREIGN_DIRECTORY')
    const twice = settingsOf('one', 1, { 'log.dirs': '/data,/data' })
    expect(await codeOf(start(hosts, 'one', twice))).toBe('INVALID_CONFIG')
  })
})

test('formatting fails for a controller that is not an initial controller', async () => {
  await withHosts(async (hosts) => {
    expect(await codeOf(format(hosts, 'two', settingsOf('two', 2)))).toBe('INVALID_CONFIG')
  })
})

test('a port in use fails the start and leaves nothing open', async () => {
  await withHosts(async (hosts) => {
    const settings = settingsOf('one', 1, {
      listeners: 'CLIENT://one:7092,CONTROLLER://one:7092',
    })
    await format(hosts, 'one', settings)
    const ports = hosts.ports('one')
    const starting = async (): Promise<Node> =>
      Node.start({ ports, features: nodeFeatures, settings, nodeId: nodeId(1) })
    expect(await codeOf(starting())).toBe('PORT_IN_USE')
    const other = settingsOf('one', 1)
    const node = await Node.start({
      ports,
      features: nodeFeatures,
      settings: other,
      nodeId: nodeId(1),
    })
    await node.ready()
    await node.close()
  })
})

test('a second node with the same ID is rejected while the first is alive', async () => {
  await withHosts(async (hosts) => {
    const first = settingsOf('one', 1)
    await format(hosts, 'one', first)
    const node = await start(hosts, 'one', first)
    await node.ready()
    const second = settingsOf('two', 1, { 'process.roles': 'broker' })
    await format(hosts, 'two', second)
    const duplicate = await start(hosts, 'two', second)
    expect(await codeOf(duplicate.ready())).toBe('DUPLICATE_NODE_ID')
    await duplicate.close()
    expect(node.status().broker?.state).toBe('running')
    await node.close()
  })
})

test('a broker with a new disk waits for its previous session to expire, however late the controller starts', async () => {
  await withHosts(async (hosts) => {
    const listeners = 'CONTROLLER://one:7093'
    const controller = settingsOf('one', 1, { 'process.roles': 'controller', listeners })
    const broker = settingsOf('two', 2, { 'process.roles': 'broker' })
    await format(hosts, 'one', controller)
    await format(hosts, 'two', broker)
    const first = await start(hosts, 'one', controller)
    const lost = await start(hosts, 'two', broker)
    await lost.ready()
    await Promise.all([first.close(), lost.close()])

    const replaced = settingsOf('two', 2, { 'process.roles': 'broker', 'log.dirs': '/new' })
    await formatNode({
      ports: hosts.ports('two'),
      settings: replaced,
      clusterId: clusterA,
      nodeId: nodeId(2),
      initialControllers: soleController,
      ignoreFormatted: true,
    })
    const back = await start(hosts, 'two', replaced)
    const ready = codeOf(back.ready())
    await hosts.sleep(60_000)
    const again = await start(hosts, 'one', controller)
    expect(await ready).toBe('fine')
    await Promise.all([back.close(), again.close()])
  })
})

test('a node that the controller denies reports the reason and its principal', async () => {
  await withHosts(async (hosts) => {
    const settings = settingsOf('one', 1, {
      'listener.security.protocol.map': 'CLIENT:SSL,CONTROLLER:SSL',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:O=Example,CN=node-1',
    })
    await format(hosts, 'one', settings)
    const reasons: unknown[] = []
    const telemetry: Ports['telemetry'] = {
      log: (_, event, fields) => {
        if (event === 'broker-not-registered') reasons.push(fields?.['reason'])
      },
    }
    const ports = { ...hosts.ports('one'), telemetry }
    const node = await Node.start({ ports, features: nodeFeatures, settings, nodeId: nodeId(1) })
    await hosts.sleep(4000)
    const reason: unknown = expect.stringMatching(
      /super\.users\. .*User:ANONYMOUS lacks the permission cluster-action/,
    )
    expect(reasons).toEqual([reason])
    expect(node.whyNotServing()).toEqual(reason)
    await node.close()
  })
})

test('a node on a full disk waits, and starts serving once there is free space', async () => {
  await withHosts(async (hosts) => {
    const settings = settingsOf('one', 1)
    await format(hosts, 'one', settings)
    const { disk } = hosts.machine('one')
    disk.capacityBytes = disk.usedBytes()
    const starting = start(hosts, 'one', settings)
    const started = { is: false }
    const recorded = starting.then(() => {
      started.is = true
    })
    await hosts.sleep(20_000)
    expect(started.is).toBe(false)
    expect(disk.usedBytes()).toBeLessThanOrEqual(disk.capacityBytes)
    disk.capacityBytes = Infinity
    await recorded
    const node = await starting
    await node.ready()
    expect(node.status().broker).toMatchObject({ directories: [{ state: 'online' }] })
    await node.close()
  })
})

test('a node that is waiting for free space can be stopped', async () => {
  await withHosts(async (hosts) => {
    const settings = settingsOf('one', 1)
    await format(hosts, 'one', settings)
    const { disk } = hosts.machine('one')
    disk.capacityBytes = disk.usedBytes()
    const stop = new AbortController()
    const { signal } = stop
    const ports = hosts.ports('one')
    const starting = Node.start({
      ports,
      features: nodeFeatures,
      settings,
      nodeId: nodeId(1),
      signal,
    })
    const code = codeOf(starting)
    await hosts.sleep(5000)
    stop.abort()
    expect(await code).toBe('CLOSED')
    disk.capacityBytes = Infinity
    const node = await Node.start({ ports, features: nodeFeatures, settings, nodeId: nodeId(1) })
    await node.ready()
    await node.close()
  })
})

test.each([
  { full: '/data', before: ['full'], state: 'starting', dirs: '/data' },
  { full: '/more', before: ['online', 'full'], state: 'running', dirs: '/data,/more' },
])(
  'a log directory of $dirs that was full at startup comes online once it has free space',
  async ({ full, before, state, dirs }) => {
    await withHosts(async (hosts) => {
      const settings = settingsOf('one', 1, { 'log.dirs': dirs })
      await format(hosts, 'one', settings)
      const { faults } = hosts.machine('one').disk
      const onIt = { on: 'write', code: 'no-space', isPersistent: true, pathPrefix: full } as const
      faults.inject({ ...onIt, afterCount: 0 })
      const node = await start(hosts, 'one', settings)
      const states = (): readonly string[] =>
        node.status().broker?.directories.map((directory) => directory.state) ?? []
      await hosts.sleep(5000)
      expect(node.status()).toMatchObject({ isActiveController: true, broker: { state } })
      expect(states()).toEqual(before)
      if (state === 'starting') expect(node.whyNotReady()).toContain('The disk of /data is full')
      faults.clear()
      await hosts.sleep(40_000)
      await node.ready()
      expect(states()).toEqual(before.map(() => 'online'))
      expect(node.status().broker?.state).toBe('running')
      await node.close()
    })
  },
)

test('a log directory that was full at startup and then fails does not affect the rest of the node', async () => {
  await withHosts(async (hosts) => {
    const settings = settingsOf('one', 1, { 'log.dirs': '/data,/more' })
    await format(hosts, 'one', settings)
    const { faults } = hosts.machine('one').disk
    faults.inject({
      on: 'write',
      code: 'no-space',
      isPersistent: true,
      pathPrefix: '/more',
      afterCount: 0,
    })
    const ports = hosts.ports('one')
    const space: Ports['files']['space'] = async (path) => {
      if (path === '/more') throw new StorageFault('io', 'the disk of /more does not answer')
      return ports.files.space(path)
    }
    const failures: unknown[] = []
    const node = await Node.start({
      ports: { ...ports, files: { ...ports.files, space } },
      features: nodeFeatures,
      settings,
      nodeId: nodeId(1),
      onFailure: (cause) => failures.push(cause),
    })
    await node.ready()
    await hosts.sleep(10_000)
    expect(failures).toEqual([])
    expect(node.status().broker?.state).toBe('running')
    await node.close()
  })
})

test('a failed metadata write marks the directory as failed before the node exits, so a restart distrusts the page cache', async () => {
  await withHosts(async (hosts) => {
    const settings = settingsOf('one', 1)
    await format(hosts, 'one', settings)
    const failed = new Notifier()
    const node = await Node.start({
      ports: hosts.ports('one'),
      features: nodeFeatures,
      settings,
      nodeId: nodeId(1),
      onFailure: () => {
        hosts.machine('one').kill()
        failed.notify()
      },
    })
    await node.ready()
    const { faults } = hosts.machine('one').disk
    faults.inject({ on: 'write', code: 'io', afterCount: 0, pathPrefix: '/metadata/journal' })
    const { quorum } = node.internals()
    const records = [encodeRecord({ type: 'no-op' })]
    quorum.propose({ epoch: quorum.leadership().epoch, records })
    await failed.wait()
    const marker = await readMarker(hosts.ports('one').files, '/metadata')
    expect(marker.state.type).toBe('failed')
  })
})
