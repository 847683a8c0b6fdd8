/** The endpoints for Streams applications. */
import { commandLine } from '../../../base/command-line.ts'
import { counted } from '../../../base/counted.ts'
import { SluiceError } from '../../../client/errors.ts'
import { droppedRecordsTopic, tasksTopic } from '../../../cluster/ownership/core/names.ts'
import { requirePermission, VisibleStatus } from '../../../app/web/status/visible-status.ts'
import { type Handlers } from '../../../app/web/api/handlers.ts'
import { topicOf } from '../../../app/web/visible-topics.ts'
import { type streamsEndpoints } from '../endpoints.ts'
import { type ReplayResult, replayDroppedRecords } from '../client/replay/replay-dropped.ts'

export const applicationHandlers: Pick<Handlers, keyof typeof streamsEndpoints> = {
  'GET /streams': async ({ access }) => {
    const status = await VisibleStatus.of(access)
    return status.groups
      .filter(({ described }) => described.type === 'streams')
      .map((group) => status.group(group))
  },

  'POST /streams/{application}/replay': async ({ access, name }) => {
    const client = access.client()
    const [dropped, tasks] = [droppedRecordsTopic(name), tasksTopic(name)]
    if ((await client.admin.groups.describe(name)).members.length === 0) {
      const message = `Application ${name} is not running. Its own tasks replay the records: start it first.`
      throw new SluiceError('GROUP_ID_NOT_FOUND', message)
    }
    await requirePermission(access, 'read', 'topic', [dropped, tasks])
    await requirePermission(access, 'write', 'topic', [tasks])
    const explainMissing = (cause: unknown): never => {
      if (!(cause instanceof SluiceError) || cause.code !== 'UNKNOWN_TOPIC_OR_PARTITION')
        throw cause
      const message = `Application ${name} keeps no dropped records, so none can be replayed. To keep future ones, set droppedRecords: 'keep'.`
      throw new SluiceError(cause.code, message, { cause })
    }
    const topics = await Promise.all([
      topicOf(access, dropped).catch(explainMissing),
      topicOf(access, tasks),
    ])
    return {
      summary: `Gives the records in ${dropped} to their operators again, which correct their results where that is still possible. Each record is applied only once.`,
      command: commandLine('streams replay', [name]),
      // A reset replaces the tasks topic.
      target: { topicIds: topics.map(({ id }) => id) },
      run: async () => ({ summary: summaryOf(await replayDroppedRecords(client, name)) }),
    }
  },
}

function summaryOf({ replayedCount, rejected }: ReplayResult): string {
  const rejections = rejected.map(
    ({ operator, count, message }) =>
      `${operator} rejected ${counted(count, 'record')}. ${message}.`,
  )
  return [`Replayed ${counted(replayedCount, 'record')}.`, ...rejections].join(' ')
}
