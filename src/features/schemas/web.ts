/** What the schema registry adds to a node's HTTP port. */
import { type WebFeature } from '../../app/web/web-feature.ts'
import { type schemaEndpoints } from './endpoints.ts'

export const schemas: WebFeature<keyof typeof schemaEndpoints> = {
  loadHandlers: async () => (await import('./web/schemas.ts')).schemaHandlers,
  families: [
    {
      roots: [
        'subjects',
        'schemas',
        'config',
        'mode',
        'compatibility',
        'contexts',
        'exporters',
        'dek-registry',
      ],
      load: async () => (await import('./web/registry/routes.ts')).registry,
    },
  ],
  hooks: {
    schemas: {
      hasSubject: async (access, subject) => {
        const { liveVersions } = await import('./web/schemas.ts')
        return (await liveVersions(access, subject)).length > 0
      },
      lookUp: async (access, id, timeoutMs) => {
        const outcome = await access.request('get-schema', { id, asDescriptors: true }, timeoutMs)
        if (!outcome.ok) return outcome
        const { schema, imports } = outcome.value
        const textLength = imports.reduce((sum, { text }) => sum + text.length, schema.text.length)
        return { ok: true, value: { source: JSON.stringify({ schema, imports }), textLength } }
      },
      rejectWrite: async (access, write) =>
        (await import('./web/schemas.ts')).rejectWrite(access, write),
      threadCodecs: async (lookedUp) => {
        const { SchemaCodecs } = await import('./web/thread-codecs.ts')
        return new SchemaCodecs(lookedUp)
      },
    },
  },
}
