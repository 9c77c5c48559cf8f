import { createContext, useContext } from 'react';
import type { Client } from '../api/client';

export interface Identity {
  arn: string;
  account: string;
  userId: string;
}

export interface Session {
  client: Client;
  identity: Identity;
  region: string;
  /** The Regions that the cluster serves. */
  regions: string[];
}

export const SessionContext = createContext<Session | undefined>(undefined);

export function useSession(): Session {
  const session = useContext(SessionContext);
  if (!session) throw new Error('nobody is signed in');
  return session;
}
