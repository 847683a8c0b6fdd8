/** What Streams adds to a node's HTTP port. */
import { type WebFeature } from '../../app/web/web-feature.ts'
import { type streamsEndpoints } from './endpoints.ts'
import { type StreamsHooks } from '../../app/web/web-hooks.ts'
import { outputTopicsOf } from './core/api/output-topics-tag.ts'
import { applicationStatus } from './core/topology/application-status.ts'
import { isStreamsMetadata } from './core/topology/offset-metadata.ts'
import { decodeReport } from './core/topology/time/input-report.ts'

const describe: StreamsHooks['describe'] = ({ members, topology }, offsets, visibleTopics) => {
  const named = (topics: readonly (string | { readonly name: string })[]): readonly string[] =>
    topics
      .map((each) => (typeof each === 'string' ? each : each.name))
      .filter((name) => visibleTopics.has(name))
  return {
    ...applicationStatus(offsets, topology?.subtopologies),
    topology: (topology?.subtopologies ?? []).map((part) => ({
      id: part.id,
      reads: [
        ...named([...part.sourceTopics, ...part.repartitionSourceTopics]),
        ...part.sourcePatterns,
      ],
      writes: named(part.repartitionSinkTopics),
      outputs: named(outputTopicsOf(members[0]?.streams?.clientTags ?? {}, part.id)),
      changelogs: named(part.changelogTopics),
    })),
  }
}

export const streams: WebFeature<keyof typeof streamsEndpoints> = {
  loadHandlers: async () => (await import('./web/applications.ts')).applicationHandlers,
  hooks: {
    streams: {
      isReport: isStreamsMetadata,
      awaitsWatermark: (metadata) => decodeReport(metadata)?.isWaiting === true,
      describe,
    },
  },
}
