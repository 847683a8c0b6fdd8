/** Makes the object store that `remote.log.storage.url` names. The code of a store is loaded here, and only the one that is named. */
import { fileURLToPath } from 'node:url'
import { type Settings } from '../../core/config/settings.ts'
import { type ObjectStore, ObjectStoreFault } from '../../engine/ports/object-store.ts'
import { keepFreedMemory } from '../system/freed-memory.ts'

/** Where a store is. An empty endpoint or region is none. */
export interface StoreAddress {
  readonly url: string
  readonly endpoint: string
  readonly region: string
}

export function storeAddressOf(settings: Settings): StoreAddress {
  return {
    url: settings['remote.log.storage.url'],
    endpoint: settings['remote.log.storage.endpoint'],
    region: settings['remote.log.storage.region'],
  }
}

/** Nothing is asked of the store yet. Rejects with an `ObjectStoreFault` of the code `unfit` when the address is of no use. */
export async function openObjectStore(address: StoreAddress): Promise<ObjectStore> {
  const { url, endpoint } = address
  // Neither is repeated in the message: it has a secret.
  if ([url, endpoint].some((text) => /^(s3|https?):\/\/.*@/.test(text)))
    throw unfit(
      'The object store URL must not contain credentials, because it is visible to clients: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    )
  keepFreedMemory() // blocks of 4 MiB come and go
  if (url.startsWith('file:///') && URL.canParse(url) && !/[?#]|%2f/i.test(url)) {
    const { FolderStore } = await import('./folder-store.ts')
    return new FolderStore(url, fileURLToPath(url))
  }
  const [, bucket, path = ''] = /^s3:\/\/([\w][\w.-]*)((?:\/[^/]+)*)\/?$/.exec(url) ?? []
  if (bucket === undefined)
    throw unfit(
      `The object store URL must be s3://BUCKET, s3://BUCKET/PREFIX or file:///DIRECTORY, not '${url}'`,
    )
  if (endpoint !== '' && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
    throw unfit(
      `The object store endpoint must be https://HOST:PORT or http://…, not '${endpoint}'`,
    )
  const { S3Store } = await import('./s3-store.ts')
  return S3Store.open({ ...address, bucket, prefix: path === '' ? '' : `${path.slice(1)}/` })
}

function unfit(message: string): ObjectStoreFault {
  return new ObjectStoreFault(message, 'unfit')
}
