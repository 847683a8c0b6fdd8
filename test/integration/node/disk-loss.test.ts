/**
 * Tests leader elections after disk loss, on three brokers and three separate controllers. The partition has replicas
 * 3, 2 and 1.
 */
import { expect, test } from 'vitest'
import { present } from '../../../src/base/assert.ts'
import { type PortableClient } from '../../portable-client.ts'
import { formatLost, recoverOnBest } from '../../sim/scenarios/recovery/operator.ts'
import { onCluster, type ClusterFixture } from '../client/cluster-fixture.ts'

class Outage {
  readonly client: PortableClient
  readonly fixture: ClusterFixture

  constructor(fixture: ClusterFixture) {
    this.fixture = fixture
    this.client = fixture.newClient({ connectTimeoutMs: 60_000 })
  }

  node(id: number) {
    return present(this.fixture.cluster.nodes[id - 1], 'a node')
  }

  /** Returns the partition as the active controller sees it. */
  partition() {
    const active = this.fixture.cluster.nodes.find(
      ({ node }) => node?.status().isActiveController === true,
    )
    const image = active?.node?.internals().metadata.current()
    return [...(image?.topics.values() ?? [])].find(({ name }) => name === 't')?.partitions[0]
  }

  /**
   * Stops the brokers in this order. Each has one more record than the previous one, and only the last is in the ELR.
   */
  async stopInOrder(...ids: readonly number[]) {
    const config = { 'min.insync.replicas': '1' }
    await this.client.admin.createTopic('t', { assignments: [[3, 2, 1]], config })
    for (const id of ids) {
      await this.client.producer().send('t', { value: `before ${id} stops` })
      this.fixture.cluster.stop(this.node(id), 'kill')
      await this.fixture.until(() => this.partition()?.isr.some((one) => one === id) === false)
    }
  }

  /** Stops broker 3, which has the only replica, and reassigns the partition to broker 1. */
  async reassignWhileDown() {
    await this.client.admin.createTopic('t', { assignments: [[3]] })
    await this.client.producer().send('t', { value: 'only on broker 3' })
    this.fixture.cluster.stop(this.node(3), 'kill')
    await this.fixture.until(() => this.partition()?.leader === undefined)
    await this.client.admin.reassignments.start([{ topic: 't', partition: 0, replicas: [1] }])
    await this.fixture.sleep(2000)
  }

  async replace(...ids: readonly number[]) {
    for (const id of ids) {
      this.fixture.cluster.stop(this.node(id), 'kill')
      for (const path of ['/data', '/metadata']) this.node(id).machine.disk.wipe(path)
      await formatLost(this.fixture.cluster, this.node(id))
    }
  }

  async start(...ids: readonly number[]) {
    for (const id of ids) this.fixture.cluster.start(this.node(id))
    await this.fixture.until(() =>
      ids.every((id) => id > 3 || this.node(id).node?.status().broker?.state === 'running'),
    )
  }

  /** Loses controllers 5 and 6, and recovers the quorum on 4. */
  async recover(lostBrokers?: readonly number[]) {
    await this.fixture.sleep(500)
    for (const node of this.fixture.cluster.nodes) this.fixture.cluster.stop(node, 'kill')
    const survivor = await recoverOnBest([this.node(4)], lostBrokers)
    await this.start(4)
    return survivor
  }

  async leader() {
    await this.fixture.until(() => this.partition()?.leader !== undefined)
    return this.partition()?.leader
  }

  async expectNoLeader() {
    await this.fixture.sleep(20_000)
    expect(this.partition()).not.toHaveProperty('leader')
  }

  async recordCount() {
    const values = []
    for await (const record of this.client
      .consumer()
      .subscribe('t', { from: 'beginning', until: 'end' }))
      values.push(record)
    return values.length
  }
}

async function inOutage(
  work: (outage: Outage) => Promise<void>,
  directories = ['/data'],
): Promise<void> {
  await onCluster(
    3,
    async (fixture) => {
      const outage = new Outage(fixture)
      await work(outage)
      await outage.client.close()
    },
    { isSplit: true, directories, settings: { 'auto.leader.rebalance.enable': 'false' } },
  )
}

const electionTriggers = {
  setting: async ({ client }: Outage) =>
    client.admin.alterConfig(
      { type: 'topic', name: 't' },
      { 'unclean.leader.election.enable': 'true' },
    ),
  request: async ({ client }: Outage) => client.admin.electLeaders(undefined, { unclean: true }),
}

for (const [trigger, elect] of Object.entries(electionTriggers)) {
  test(`an unclean election by ${trigger} picks the most complete log, also after a controller failover`, async () => {
    await inOutage(async (outage) => {
      await outage.stopInOrder(2, 1, 3)
      await outage.replace(3)
      await outage.start(1, 2, 3)
      const { cluster } = outage.fixture
      const active = cluster.nodes.find(({ node }) => node?.status().isActiveController === true)
      cluster.stop(present(active, 'a controller'), 'kill')
      await outage.fixture.until(() => outage.partition() !== undefined)
      await elect(outage)
      expect(await outage.leader()).toBe(1)
      expect(await outage.recordCount()).toBe(2)
    })
  })

  test(`an unclean election by ${trigger} does not pick a replaced disk while the survivor is down`, async () => {
    await inOutage(async (outage) => {
      await outage.stopInOrder(3, 2, 1)
      await outage.replace(2, 3)
      await outage.start(2, 3)
      // The controller must remember the disk loss across another registration.
      outage.fixture.cluster.stop(outage.node(3), 'kill')
      await outage.start(3)
      await elect(outage)
      await outage.expectNoLeader()
      await outage.start(1)
      expect(await outage.leader()).toBe(1)
      expect(await outage.recordCount()).toBe(3)
    })
  })

  test(`an unclean election by ${trigger} does not pick the empty target of a reassignment while the survivor is down`, async () => {
    await inOutage(async (outage) => {
      await outage.reassignWhileDown()
      await elect(outage)
      await outage.expectNoLeader()
      await outage.start(3)
      await outage.fixture.until(() => outage.partition()?.leader === 1)
      expect(await outage.recordCount()).toBe(1)
    })
  })
}

test('a forced election discards the log of an offline replica', async () => {
  await inOutage(async (outage) => {
    await outage.stopInOrder(3, 2, 1)
    await outage.replace(3)
    await outage.start(3)
    const { admin } = outage.client
    const [rejected] = await admin.electLeaders(undefined, { unclean: true })
    expect(rejected?.error?.message).toContain('would erase the log on broker 2, 1')
    await admin.electLeaders(undefined, { unclean: true, force: true })
    expect(await outage.leader()).toBe(3)
  })
})

test('a forced election completes a reassignment away from a broker that is gone', async () => {
  await inOutage(async (outage) => {
    await outage.reassignWhileDown()
    await outage.client.admin.electLeaders(undefined, { unclean: true, force: true })
    expect(await outage.leader()).toBe(1)
    await outage.fixture.until(() => outage.partition()?.replicas.length === 1)
    expect(outage.partition()?.replicas).toEqual([1])
  })
})

test('a reassignment does not remove the only surviving replica of a partition without a leader', async () => {
  await inOutage(async (outage) => {
    await outage.stopInOrder(3, 2, 1)
    await outage.replace(2, 3)
    await outage.start(2, 3)
    await outage.client.admin.reassignments.start([{ topic: 't', partition: 0, replicas: [2, 3] }])
    await electionTriggers.setting(outage)
    await outage.expectNoLeader()
    await outage.start(1)
    expect(await outage.recordCount()).toBe(3)
  })
})

test('after a recovery an out-of-sync survivor leads, and is listed, when the other brokers are lost', async () => {
  await inOutage(async (outage) => {
    await outage.stopInOrder(1, 2, 3)
    expect(await outage.recover([1, 2, 3])).toMatchObject({ lostPartitions: [{ topic: 't' }] })
    // A second recovery corrects the first.
    expect(await outage.recover([2, 3])).toMatchObject({
      lostPartitions: [],
      incompletePartitions: [{ topic: 't', partition: 0 }],
    })
    await outage.start(1)
    expect(await outage.leader()).toBe(1)
    expect(await outage.recordCount()).toBe(1)
  })
})

test('after a recovery the election waits for an in-sync survivor that starts last, even with unclean elections enabled', async () => {
  await inOutage(async (outage) => {
    await outage.stopInOrder(3, 2, 1)
    await outage.recover()
    await outage.replace(3)
    await outage.start(2, 3)
    await electionTriggers.setting(outage)
    await outage.expectNoLeader()
    await outage.start(1)
    expect(await outage.leader()).toBe(1)
    expect(await outage.recordCount()).toBe(3)
  })
})

test('after a recovery an in-sync survivor leads once the other brokers are declared lost', async () => {
  await inOutage(async (outage) => {
    await outage.stopInOrder(3, 2, 1)
    await outage.recover([2, 3])
    await outage.start(1)
    expect(await outage.leader()).toBe(1)
    expect(outage.partition()?.uncleanElectionCount).toBe(0)
  })
})

test('after a recovery an unclean election ends the wait for brokers that were not declared lost', async () => {
  await inOutage(async (outage) => {
    await outage.stopInOrder(3, 2, 1)
    await outage.recover()
    await outage.start(1)
    await outage.expectNoLeader()
    await electionTriggers.request(outage)
    expect(await outage.leader()).toBe(1)
    expect(await outage.recordCount()).toBe(3)
  })
})

test('after a recovery the election waits for a log directory that its broker cannot open', async () => {
  const play = async (outage: Outage) => {
    await outage.stopInOrder(3, 2, 1)
    await outage.start(1)
    const [hosted] = outage.fixture.cluster.partsOf(outage.node(1))?.hosted() ?? []
    const { path } = present(hosted, 'the replica').log.directory()
    await outage.recover([3])
    const { faults } = outage.node(1).machine.disk
    faults.inject({ on: 'write', code: 'io', afterCount: 0, isPersistent: true, pathPrefix: path })
    await outage.start(1, 2)
    await outage.expectNoLeader()
    outage.fixture.cluster.stop(outage.node(1), 'kill')
    faults.clear()
    await outage.start(1)
    expect(await outage.leader()).toBe(1)
    expect(await outage.recordCount()).toBe(3)
  }
  await inOutage(play, ['/data', '/more'])
})

test('a recovery from stale metadata waits for the longest log, and reuses no leader epoch or producer ID', async () => {
  await inOutage(async (outage) => {
    const { client, fixture } = outage
    await client.admin.createTopic('t', {
      assignments: [[3, 2, 1]],
      config: { 'min.insync.replicas': '1' },
    })
    await fixture.sleep(500)
    fixture.cluster.stop(outage.node(4), 'kill')
    for (const id of [3, 2]) {
      fixture.cluster.stop(outage.node(id), 'kill')
      await fixture.until(() => outage.partition()?.leader === id - 1)
      await client.producer().send('t', { value: 'unknown to controller 4' })
    }
    await outage.recover()
    await outage.start(3, 2)
    await outage.expectNoLeader()
    await outage.start(1)
    expect(await outage.leader()).toBe(1)
    const later = fixture.newClient()
    for (const value of ['a', 'b']) await later.producer().send('t', { value })
    await later.close()
    expect(await outage.recordCount()).toBe(4)
  })
})

test('after a recovery from stale metadata, a broker that was declared lost keeps its records if it starts just after an ELR member', async () => {
  await inOutage(async (outage) => {
    const { client, fixture } = outage
    const config = { 'min.insync.replicas': '1' }
    await client.admin.createTopic('t', { assignments: [[3, 2, 1]], config })
    await fixture.sleep(500)
    // Controller 4 does not learn that broker 3 leaves the ISR.
    for (const id of [4, 3]) fixture.cluster.stop(outage.node(id), 'kill')
    await fixture.until(() => outage.partition()?.leader === 2)
    await client.producer().send('t', { value: 'not on broker 3' })
    await outage.recover([1, 2])
    await outage.start(3)
    await fixture.sleep(2000)
    await outage.start(1)
    expect(await outage.leader()).toBe(1)
    expect(await outage.recordCount()).toBe(1)
  })
})
