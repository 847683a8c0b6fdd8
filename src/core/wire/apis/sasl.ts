/**
 * SaslHandshake and SaslAuthenticate. A connection on a listener with logins answers them itself
 * (`edge/kafka/login.ts`); these plans answer on all others, and once a client is logged in.
 */
import { saslAuthenticateApi, saslHandshakeApi } from '../schemas/security.ts'
import { errorFields, errorNumber, kafkaApi } from './step.ts'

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
