// A saved search as /v1/searches has it.
import { clip } from "../lib/format";

export interface Definition {
  topics: string[];
  query: string;
  columns: string[];
  window?: string;
  time_field: string;
  from?: string;
  to?: string;
  above?: number;
  below?: number;
  by?: string;
  notify?: string;
}

export interface SavedSearch extends Definition {
  name: string;
  owner: string;
  can_change: boolean;
  state?: "firing" | "ok" | "unknown";
  silenced_until?: string;
  last_evaluation?: {
    count: number | null;
    error?: string;
    warning?: string;
    alerts?: { value?: string; count: number | null; since: string }[];
    delivery?: { queued: number; error?: string };
  };
  alert_rule?: string;
}

export const pathOf = (name: string) => `searches/${encodeURIComponent(name)}`;
export const summaryOf = ({ topics, query }: Definition) => clip(`${topics.join(",")}: ${query}`, 120);
