/**
 * Fallbacks for SaslHandshake and SaslAuthenticate, which always return ILLEGAL_SASL_STATE. On a SASL listener the
 * connection handles these requests itself (`protocol/kafka/kafka-authenticator.ts`). These plans run only on other listeners, or after
 * the client has authenticated.
 */
import { saslAuthenticateApi, saslHandshakeApi } from '../schemas/security.ts'
import { errorFields, errorNumber, kafkaApi } from './plan.ts'

export const saslHandshake = kafkaApi(saslHandshakeApi, {
  needs: [],
  plan: () => ({ response: { errorCode: errorNumber('ILLEGAL_SASL_STATE'), mechanisms: [] } }),
})

export const saslAuthenticate = kafkaApi(saslAuthenticateApi, {
  needs: [],
  plan: () => ({
    response: {
      ...errorFields({
        code: 'ILLEGAL_SASL_STATE',
        message: 'this connection does not use SASL, or is already authenticated',
      }),
      authBytes: new Uint8Array(0),
    },
  }),
})
