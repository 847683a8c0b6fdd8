/**
 * A streams group (KIP-1071) with two members and one task, so that its assignment is never arbitrary. The topology may
 * have a state store, or a problem that the coordinator reports as a status.
 */
import { isSuccess, type Message, numberAt } from '../message.ts'
import { type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { adminActions } from './group-requests.ts'

const roles = ['activeTasks', 'standbyTasks', 'warmupTasks']
const noTasks: Message = { activeTasks: [], standbyTasks: [], warmupTasks: [] }

export function streamsMembersScript(s: Session): Script {
  const groupId = s.name('g')
  const [source, changelog, wide] = ['a', 'g-store-changelog', 'wide'].map((name) => s.name(name))
  const stateful = { sourceTopics: [source], stateChangelogTopics: [{ name: changelog }] }
  const subtopologies: Message[] = [
    { sourceTopics: [source] },
    stateful,
    stateful,
    stateful,
    { sourceTopics: [source, s.name('absent')] },
    { sourceTopics: [source, wide], copartitionGroups: [{ sourceTopics: [0, 1] }] },
  ]
  let topology: Message = {}
  const members = ['x', 'y'].map((memberId) => ({ memberId, epoch: 0, tasks: noTasks }))
  const heartbeat = async (isLeaving: boolean, member = s.pick(members)): Promise<void> => {
    const { memberId, epoch } = member
    const joining = {
      rebalanceTimeoutMs: 300_000,
      topology,
      processId: `process-${memberId}`,
      clientTags: [{ key: 'zone', value: memberId }],
      ...noTasks,
    }
    const input = epoch > 0 && !isLeaving && s.chance(0.04) ? 'epoch-ahead' : undefined
    const memberEpoch = isLeaving && epoch > 0 ? -1 : epoch + (input === undefined ? 0 : 100)
    const fields = epoch === 0 ? joining : s.chance(0.8) && member.tasks
    const response = await s.send(
      'StreamsGroupHeartbeat',
      { groupId, memberId, memberEpoch, ...fields },
      { input, ...s.to('groupCoordinator') },
    )
    if ([25, 110].includes(numberAt(response, 'errorCode'))) member.epoch = 0
    if (!isSuccess(response)) return
    member.epoch = Math.max(0, numberAt(response, 'memberEpoch'))
    const before = epoch === 0 ? noTasks : member.tasks
    member.tasks = Object.fromEntries(roles.map((role) => [role, response[role] ?? before[role]]))
    // The remaining member takes the task at once. If neither owned it, its next owner would be arbitrary.
    const other = members.find((one) => one.epoch > 0)
    if (memberEpoch === -1 && other !== undefined) await heartbeat(false, other)
  }
  return {
    async setup() {
      topology = { epoch: 0, subtopologies: [{ subtopologyId: '0', ...s.pick(subtopologies) }] }
      await s.createTopics([source, changelog], 1)
      await s.createTopics([wide], 2)
      const configs = [{ name: 'streams.num.standby.replicas', value: s.pick(['0', '1']) }]
      await s.send('IncrementalAlterConfigs', {
        resources: [{ resourceType: 32, resourceName: groupId, configs }],
      })
      await s.awaitMetadata()
    },
    actions: [
      ...[false, false, false, false, false, false, false, true].map(
        (isLeaving) => async () => heartbeat(isLeaving),
      ),
      ...adminActions(s, groupId, 'StreamsGroupDescribe').slice(0, 4),
    ],
  }
}
