"""The release suite: what one package has to pass, and the support matrix made from that."""
