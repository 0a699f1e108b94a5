//! The command line of `walrusctl client`.

use clap::Subcommand;
use walrus_types::NodeId;

/// `walrusctl client`.
#[derive(Debug, Subcommand)]
pub enum Client {
    /// List client connections: library, address, user and traffic
    ///
    /// One line per connection; most clients have several. Clients choose their names themselves.
    #[command(after_help = "\
Examples:
  walrusctl client list
  walrusctl client list --node 2
  walrusctl client list -o json | jq '.items[] | select(.tls == false)'   # not secured yet
  walrusctl client list -o json | jq -r '.items[] | [.client_id, .software, .software_version] | @tsv' | sort | uniq -c")]
    List {
        /// Only connections to this node
        #[arg(long, value_name = "NODE")]
        node: Option<NodeId>,
        /// Maximum number of connections
        #[arg(long, value_name = "N", default_value_t = 10_000)]
        limit: usize,
    },
}
