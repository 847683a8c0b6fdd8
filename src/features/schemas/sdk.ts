/** Adds `admin.schemas` to a client. A serde with a schema needs nothing here, because it carries its binding. */
import { type SdkFeature } from '../../app/sdk/sdk-feature.ts'
import { subjectsOf } from '../../cluster/ownership/core/topic-state.ts'
import { SchemaAdmin } from './client/schema-admin.ts'

declare module '../../client/admin/admin.ts' {
  interface Admin {
    /** The schema registry. */
    readonly schemas: SchemaAdmin
  }
}

/** @internal */
export const schemas: SdkFeature = {
  adminOf: ({ cluster, timeoutMs }) => ({ schemas: new SchemaAdmin(cluster, timeoutMs) }),
  adminOptions: {
    'schemas.describe': [0, 'subject'],
    'schemas.list': [0, 'subject', 'withDeleted'],
    'schemas.version': [1, 'version'],
    'schemas.get': [1],
    'schemas.resolve': [1],
    'schemas.lookUp': [2, 'normalize'],
    'schemas.check': [2],
    'schemas.takeOver': [0],
    'schemas.undoTakeOver': [0],
    'schemas.configure': [1, 'subject', 'force'],
    'schemas.register': [2, 'normalize'],
  },
  hooksOf: (cluster, timeoutMs) => ({
    subjectsOf: async (topic, call) => {
      const versions = await new SchemaAdmin(cluster, timeoutMs).list(call)
      return subjectsOf(topic).filter((subject) => versions.some((one) => one.subject === subject))
    },
  }),
}
