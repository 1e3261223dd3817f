import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { SessionInfo } from "./api/types";

export const Session = createContext<SessionInfo | undefined>(undefined);

export function useSession(): SessionInfo {
  const session = useContext(Session);
  if (!session) throw new Error("useSession outside of a Session");
  return session;
}
