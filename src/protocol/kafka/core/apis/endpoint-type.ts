/** Checks the endpoint type of DescribeCluster (KIP-919), by which a client learns that it was given the wrong kind of address. */
import { errorNumbers } from '../error-numbers.ts'
import { type errorFields } from './plan.ts'

export const endpointTypes = { broker: 1, controller: 2 } as const

const mismatchedEndpointType = 114
const unsupportedEndpointType = 115

/** Returns the error fields for a request that does not expect this kind of listener. */
export function rejectEndpointType(
  requested: number,
  own: keyof typeof endpointTypes,
  version: number,
): ReturnType<typeof errorFields> | undefined {
  if (requested === endpointTypes[own]) return undefined
  if (requested !== endpointTypes.broker && requested !== endpointTypes.controller) {
    const errorMessage = `There is no endpoint type ${requested}: use 1 for brokers or 2 for controllers.`
    return { errorCode: unsupportedEndpointType, errorMessage }
  }
  const option = own === 'broker' ? '--bootstrap-server' : '--bootstrap-controller'
  return {
    // Version 0 predates the error code.
    errorCode: version === 0 ? errorNumbers.INVALID_REQUEST : mismatchedEndpointType,
    errorMessage: `This is the address of a ${own}: use it with ${option}.`,
  }
}
