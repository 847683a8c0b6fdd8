/** Tests a session that expires while the coordinator's log rejects writes, which delays the member's removal. */
import { expect, test } from 'vitest'
import { epoch, partitionIndex } from '../../../../src/base/id.ts'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { type GroupStateMachine } from '../../../../src/log/coordinators/core/group/group-state-machine.ts'
import { type GroupRecord } from '../../../../src/log/coordinators/core/group/records.ts'
import { GroupShardService } from '../../../../src/log/coordinators/group-shard-service.ts'
import { GroupHistory } from '../../../../src/log/coordinators/group-history.ts'
import { type Ports } from '../../../../src/ports/ports.ts'
import { Lifecycle } from '../../../../src/runtime/lifecycle.ts'
import { SteadyTime } from '../../../../src/runtime/steady-time.ts'
import { TimerWheel } from '../../../../src/runtime/timer-wheel.ts'
import { type CoordinatorShard } from '../../../../src/log/state-machine/coordinator-shard.ts'
import { CoordinatorFixture } from '../../../unit/log/coordinators/core/coordinator-fixture.ts'
import { withBrokers } from '../broker/broker-fixture.ts'

const sessionTimeoutMs = 6000
const context = { principal: 'User:u', listener: 'l', clientId: 'c', peer: 'h' }

/** Opens a `GroupShardService` on the fixture's groups. Decisions with records fail while `log.isRejecting` is set. */
async function openService(
  ports: Ports,
  fixture: CoordinatorFixture,
  log: { readonly isRejecting: boolean },
): Promise<GroupShardService> {
  const { clock, telemetry } = ports
  const background = new Lifecycle(telemetry)
  const shard: CoordinatorShard<GroupStateMachine, GroupRecord> = {
    partition: partitionIndex(0),
    epoch: epoch(1),
    signal: background.signal,
    execute: async (decide) => {
      await Promise.resolve()
      return fixture.execute(({ groups }) => {
        const decision = decide(groups)
        const isRejected = log.isRejecting && decision.ok && decision.records.length > 0
        return isRejected
          ? reject('NOT_ENOUGH_REPLICAS', 'The followers are unavailable.')
          : decision
      })
    },
  }
  const topics = () => fixture.view().topics
  const { rulesOf } = fixture.view()
  const opened = await GroupShardService.open(shard, {
    ports,
    background,
    topics,
    time: new SteadyTime(clock),
    wheel: new TimerWheel({ clock, slotMs: 10 }),
    settings: fixture.settings,
    configOf: (groupId) => ({
      ...fixture.view().configOf(groupId),
      'consumer.session.timeout.ms': sessionTimeoutMs,
    }),
    authorizer: undefined,
    history: new GroupHistory({ clock, topics, rulesOf }),
    groupTypes: [],
    rulesOf,
    commitRules: [],
  })
  if (!opened.ok) throw new Error(opened.message)
  return opened.value
}

test('an expired member that sends a heartbeat before its removal is written stays in the group', async () => {
  await withBrokers(1, async (clusterFixture) => {
    const fixture = new CoordinatorFixture()
    const log = { isRejecting: false }
    const service = await openService(clusterFixture.cluster.clientPorts(), fixture, log)
    const heartbeat = async (memberId: string, memberEpoch: number): Promise<number> => {
      const joining = memberEpoch === 0 && { rebalanceTimeoutMs: 60_000, topicNames: ['a'] }
      const outcome = await service.consumerGroupHeartbeat(
        { groupId: 'g', memberId, memberEpoch, ...joining },
        { ...context, deadlineAtMs: Infinity },
      )
      if (!outcome.ok) throw new Error(outcome.message)
      return outcome.value.memberEpoch
    }
    const members = () => [...(fixture.groups.group('g')?.members.keys() ?? [])]
    await heartbeat('dead', 0)
    const memberEpoch = await heartbeat('back', 0)
    log.isRejecting = true
    await clusterFixture.sleep(sessionTimeoutMs + 500)
    expect(members()).toHaveLength(2)
    await heartbeat('back', memberEpoch)
    log.isRejecting = false
    await clusterFixture.sleep(2000)
    expect(members()).toEqual(['back'])
  })
})
