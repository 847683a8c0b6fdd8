/** The endpoint for mirrors. It lists only the topics that the caller may describe. */
import { mirrorNotes, mirrorProgress } from '../admin/mirror-status.ts'
import { type Handlers } from '../../../app/web/api/handlers.ts'

export const mirrorHandlers = {
  'GET /mirrors': async ({ access }) =>
    (await access.client().admin.mirrors.list()).map((mirror) => ({
      sourceId: mirror.sourceId,
      from: mirror.from,
      pattern: mirror.pattern,
      phase: mirror.phase,
      notes: mirrorNotes(mirror),
      topics: mirror.topics
        .filter(({ name }) => access.canDescribe('topic', name))
        .map(({ name, partitions }) => ({
          name,
          partitionCount: partitions.length,
          ...mirrorProgress(partitions),
        })),
    })),
} satisfies Partial<Handlers>
