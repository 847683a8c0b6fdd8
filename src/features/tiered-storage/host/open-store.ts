/** Opens the object store that `remote.log.storage.url` names. Only the code for that type of store is loaded. */
import { fileURLToPath } from 'node:url'
import { formats } from '../../../config/formats.ts'
import { hasException } from '../../../config/security-policy.ts'
import { type Settings } from '../../../config/settings.ts'
import { type ObjectStore } from '../ports.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { keepFreedMemory } from '../../../host/system/memory/fetch-buffers.ts'

/** The location of a store. An empty endpoint or region means that it is not set. */
export interface StoreAddress {
  readonly url: string
  readonly endpoint: string
  readonly region: string
  /** Other users of the host may read the files of a `file:` store. */
  readonly isShared?: boolean
}

export function storeAddressOf(settings: Settings): StoreAddress {
  return {
    url: settings['remote.log.storage.url'],
    endpoint: settings['remote.log.storage.endpoint'],
    region: settings['remote.log.storage.region'],
    isShared: hasException(settings, 'shared-directories'),
  }
}

/** Does not contact the store. Rejects with an `ObjectStoreFault` of code `unusable` if the address is invalid. */
export async function openObjectStore(address: StoreAddress): Promise<ObjectStore> {
  const { url, endpoint } = address
  // The error message omits both URLs, because one contains a secret.
  if ([url, endpoint].some((text) => /^(s3|https?):\/\/.*@/.test(text)))
    throw unusable(
      'The object store URL must not contain credentials, because it is visible to clients: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    )
  keepFreedMemory() // Blocks of 4 MiB are allocated and freed constantly.
  // A command's options are not settings, so they have not been validated.
  if (!formats.storeUrl.pattern.test(url) || (url.startsWith('file:') && !namesPath(url)))
    throw unusable(`The object store URL must be ${formats.storeUrl.expected}, not '${url}'`)
  if (url.startsWith('file:')) {
    const { DirectoryStore } = await import('./directory-store.ts')
    return new DirectoryStore(url, fileURLToPath(url), address.isShared)
  }
  if (endpoint !== '' && !(formats.storeEndpoint.pattern.test(endpoint) && URL.canParse(endpoint)))
    throw unusable(
      `The object store endpoint must be ${formats.storeEndpoint.expected}, not '${endpoint}'`,
    )
  const [bucket = '', ...path] = url.slice('s3://'.length).replace(/\/$/, '').split('/')
  const { S3Store } = await import('./s3-store.ts')
  return S3Store.open({ ...address, bucket, prefix: path.map((part) => `${part}/`).join('') })
}

/** False for a malformed percent escape, and for an escaped slash. */
function namesPath(url: string): boolean {
  try {
    return fileURLToPath(url) !== '' && decodeURIComponent(url) !== ''
  } catch {
    return false
  }
}

function unusable(message: string): ObjectStoreFault {
  return new ObjectStoreFault(message, 'unusable')
}
