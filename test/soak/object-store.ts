/** The object store of a soak run: SeaweedFS over S3, or a directory. */
import { mkdir } from 'node:fs/promises'
import { pathToFileURL } from 'node:url'
import { openObjectStore } from '../../src/features/tiered-storage/host/open-store.ts'
import { optionalModule } from '../../src/host/system/optional-module.ts'
import { type ObjectStore } from '../../src/features/tiered-storage/ports.ts'
import { startS3Server } from '../processes/s3-server.ts'
import { fileSizes } from './resources/disk-use.ts'

export interface SoakStore extends AsyncDisposable {
  readonly client: ObjectStore
  /** The settings with which nodes use the store. */
  readonly settings: Readonly<Record<string, string>>
  /** The options with which `sluice backup` reads it. */
  readonly options: readonly string[]
  /** The size of every object, by key. */
  readonly sizes: () => Promise<ReadonlyMap<string, number>>
}

interface S3Listing {
  readonly listObjectsV2: (input: object) => Promise<{
    readonly Contents?: readonly { readonly Key: string; readonly Size: number }[]
    readonly NextContinuationToken?: string
  }>
}

const region = 'us-east-1'

export async function openDirectoryStore(directory: string): Promise<SoakStore> {
  await mkdir(directory)
  const url = pathToFileURL(directory).href
  return {
    client: await openObjectStore({ url, endpoint: '', region: '' }),
    settings: { 'remote.log.storage.url': url },
    options: ['--store', url],
    sizes: async () => fileSizes(directory),
    [Symbol.asyncDispose]: async () => Promise.resolve(), // The janitor removes the directory.
  }
}

export async function openS3Store(): Promise<SoakStore> {
  const server = await startS3Server()
  const { bucket, directEndpoint: endpoint } = server
  const url = `s3://${bucket}`
  const { S3 } = (await optionalModule('@aws-sdk/client-s3')) as {
    readonly S3: new (options: object) => S3Listing
  }
  const s3 = new S3({ endpoint, region, forcePathStyle: true })
  return {
    client: await openObjectStore({ url, endpoint, region }),
    settings: {
      'remote.log.storage.url': url,
      'remote.log.storage.endpoint': endpoint,
      'remote.log.storage.region': region,
    },
    options: ['--store', url, '--endpoint', endpoint, '--region', region],
    sizes: async () => {
      const sizes = new Map<string, number>()
      let token: string | undefined
      do {
        const page = await s3.listObjectsV2({ Bucket: bucket, ContinuationToken: token })
        for (const { Key, Size } of page.Contents ?? []) sizes.set(Key, Size)
        token = page.NextContinuationToken
      } while (token !== undefined)
      return sizes
    },
    [Symbol.asyncDispose]: async () => server[Symbol.asyncDispose](),
  }
}
