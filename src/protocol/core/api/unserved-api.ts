/** The rejection of a request for an API that a node does not serve, such as a broker API on a controller. */
import { reject, type Rejection } from './error-code.ts'

const suffix = 'is not supported by this listener'

export function rejectUnservedApi(api: string): Rejection {
  return reject('INVALID_REQUEST', `The API ${api} ${suffix}`)
}

/** The rejection has no dedicated error code, so it is recognized by its message. */
export function isUnservedApi({ code, message }: Rejection): boolean {
  return code === 'INVALID_REQUEST' && message.endsWith(suffix)
}
