"""Tables of SQLModel with each kind of key and relationship, for test_sqlmodel_relations.py."""

from typing import Optional

from sqlalchemy import UniqueConstraint
from sqlalchemy.orm import registry
from sqlmodel import Field, Relationship, SQLModel


class Base(SQLModel, registry=registry()):
    pass


class Numbered(Base):
    id: Optional[int] = Field(default=None, primary_key=True)


class Skill(Base, table=True):
    hero_id: Optional[int] = Field(default=None, foreign_key="hero.id", primary_key=True)
    power_id: Optional[int] = Field(default=None, foreign_key="power.id", primary_key=True)


class Team(Numbered, table=True):
    code: Optional[int] = Field(default=None, unique=True)
    heroes: list["Hero"] = Relationship(back_populates="team", sa_relationship_kwargs={"order_by": "Hero.id.desc()"})
    powers: list["Power"] = Relationship(cascade_delete=True)


class Hero(Numbered, table=True):
    __table_args__ = (UniqueConstraint("code", "team_id"),)
    code: Optional[int] = Field(default=None, index=True, nullable=False)
    team_id: Optional[int] = Field(default=None, foreign_key="team.id")
    mentor_id: Optional[int] = Field(default=None, foreign_key="hero.id", ondelete="SET NULL")
    team: Optional[Team] = Relationship(back_populates="heroes")
    mentor: Optional["Hero"] = Relationship(sa_relationship_kwargs={"remote_side": "Hero.id", "viewonly": True})
    powers: list["Power"] = Relationship(link_model=Skill)


class Power(Numbered, table=True):
    team_id: Optional[int] = Field(default=None, foreign_key="team.id")
    heroes: list[Hero] = Relationship(
        link_model=Skill, sa_relationship_kwargs={"order_by": "Hero.code", "viewonly": True}
    )


class Medal(Numbered, table=True):
    hero_id: int = Field(foreign_key="hero.id", ondelete="CASCADE")
    team_id: Optional[int] = Field(default=None, foreign_key="team.id", ondelete="RESTRICT")


MODELS = [Medal, Skill, Power, Hero, Team]
