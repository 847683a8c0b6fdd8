/** Adds `admin.mirrors` to a client. */
import { type SdkFeature } from '../../app/sdk/sdk-feature.ts'
import { MirrorAdmin } from './client/mirror-admin.ts'
import { literalSecretsOf } from './core/secret-references.ts'

declare module '../../client/admin/admin.ts' {
  interface Admin {
    /** Mirroring of topics from other clusters. */
    readonly mirrors: MirrorAdmin
  }
}

/** @internal */
export const mirrors: SdkFeature = {
  adminOf: ({ cluster, timeoutMs }) => ({ mirrors: new MirrorAdmin(cluster, timeoutMs) }),
  adminOptions: {
    'mirrors.list': [0],
    'mirrors.describe': [0, 'from'],
    'mirrors.start': [1],
  },
  secrets: {
    'start-mirror': ({ settings }) => {
      const [name] = literalSecretsOf(settings)
      return name === undefined ? undefined : `The mirror’s ${name}`
    },
  },
}
