apiVersion: v2
name: kured
description: A stand-in for kured's chart. Its pods have the init containers, and no kured
version: 0.0.1
